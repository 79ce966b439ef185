"""A development chain: its owner chooses the time, makes blocks, changes accounts, and goes back to earlier blocks.

    miner      takes the owner's orders, and says what the next block is like
    record     the settings and the snapshots, which are stored with the root chain
    jumps      gives the root chain another end without the shards

Everything else is as on any other chain. In particular, it survives crashes, and an audit can replay it.
"""
