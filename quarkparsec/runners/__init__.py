"""Runners execute transactions. There are two: `transfer` moves money, and `evm` runs contracts.

A runner is a function. It changes the shard's state through the journal, and reads nothing else:

    run(journal, transaction, frame_key, block, terms, …) -> Done | NeedKeys | Failed

`journal`    the working copies of the shard's accounts (quarkparsec.state.journal)
`frame_key`  the shard key of all frames
`block`      chain id, timestamp, base fee and the like (block_context)
`terms`      the gas price, and the gas that is paid in any case (validity)

`Done` has the facts of the receipt. `NeedKeys` and `Failed` mean that the transaction isn't in the block, and that
the journal is as it was before (outcome). A runner has no clock, no randomness and no I/O, so a replayed block gives
the same result. What may take long asks `trial.out_of_time` (trial).

*The choice.* `dispatch.execute` and `dispatch.execute_ticketed` check a transaction (validity) and choose its runner.
The lanes and the replay of blocks call nothing else, except that lane 3 debits transfers to other shards itself
(`transfer.debit`).

*Prediction.* `patterns` derives what a call will use from runs of a similar one, with the formulas of `prediction`.

*Machines.* Contracts in other languages run beside those of the EVM. Their code begins with the prefix of their
machine, which is chosen anew for every call. So a transaction can use contracts of several machines. The `evm` runner
does everything else for them: fees, refunds, receipts, eth_call, estimates, and what is borrowed from other shards.

*To add a machine*:

1. Write a function that runs one call, as a package quarkparsec/runners/<name>/. It sees only its `Host` (host).
2. Add its prefix to `MACHINES` in machines.py.
3. Test it in tests/runners/. `scene.py` there has a journal, accounts and a block, and `python_machine.py` is a
   machine of a few lines.
"""
