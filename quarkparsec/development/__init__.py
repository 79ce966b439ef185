"""A development chain: all shards in one thread, and a user who chooses the time, the blocks and the accounts.

    chain        takes transactions and the user's orders, and decides when blocks are made
    sequencer    runs the transactions of one block, in one order over all shards
    pools        the waiting transactions, and that order
    databases    commits blocks, goes back to earlier ones, splits, and recovers after a crash
    reorg        drops the last blocks, and makes others in their place
    copies       chains on copies of the databases
    amendments   the user's changes of accounts, which hold at once and enter the next block
    record       the settings and the snapshots
    reading      answers the queries of gateways, also about the pending block
    state_dump   the state in anvil's format
    console      what contracts print with hardhat's console.log

There are no epochs' messages, locks or timers. But the databases and blocks are those of any other chain, so the same
code reads, traces, audits and backs them up.
"""
