"""A network of clusters: one produces and signs the blocks, and any number follow and check them.

    batch       signed blocks on their way, and how a follower authenticates them
    serving     how a gateway puts a batch together
    sources     which cluster a follower asks next
    follower    the sources together with the root machine
    producers   who may sign which block, for whoever doesn't have all blocks
    evidence    the file that proves a producer's lie
    snapshot    the state at a recent block, for a follower that doesn't begin at genesis

`tenure_exchange` is how clusters tell each other who produces now.

Whatever fails authentication is rubbish, and says something only about the source that sent it. What passes is the
producer's word. The master and the shards execute it (`root.network`, `shard.checks`), and if it is invalid, that is
evidence. `chain.signed` says what is signed.
"""
