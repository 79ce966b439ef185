"""A development chain, like anvil's: all shards run in one thread, and the user controls time, blocks and accounts.

    chain        admits transactions, carries out the user's commands, and decides when blocks are mined
    sequencer    executes the transactions of one block serially, across all shards
    pools        the txpools of all shards, and the order in which a block takes their transactions
    databases    commits, rolls back, splits, and recovers after a crash
    reorg        drops the last blocks, and mines others in their place
    copies       opens a chain on copies of the databases
    amendments   the user's edits of accounts, which are visible at once and enter the next block
    record       the stored settings and snapshots
    reading      answers the queries of gateways, also about the pending block
    state_dump   dumps the state in anvil's format
    console      formats the output of hardhat's console.log

There are no epoch messages, locks or timers. But the databases and blocks are those of any other chain, so the same
code reads, traces, audits and backs them up.
"""
