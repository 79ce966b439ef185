"""Following other clusters: one cluster produces and signs the blocks, and any number fetch and check them.

In the order in which a block travels, first at its source and then at a follower:

    signed_chain      the master signs root blocks, or passes on the signatures that it has stored
    range_assembly    a gateway adds the bodies of the shards' blocks
    block_range       the signed blocks on their way, and how a follower authenticates them
    sources           which cluster a follower asks next
    follower          hands authentic blocks to the root machine, and reports the follower's status
    evidence          the file that proves a producer's or a member's misbehaviour

Beside that path:

    tenure_exchange      how clusters tell each other who produces now
    attestation_exchange when clusters send each other the members' attestations
    block_proof          all that proves one root block, also offline
    snap_sync            the state at a recent block, for a follower that doesn't begin at genesis
    root_download        the root blocks that such a follower needs
    certified_chain      whether a stored root chain is what its members have signed
    urls                 the URLs of sources, and how they are shown without their secrets

Whatever fails authentication is invalid data, for which only its source is to blame. The producer is responsible
for what passes. The master and the shards execute that (`root.importing`, `shard.checks`), and an invalid block is
evidence. `chain.signed` says what is signed, and `root.signers.authority` who may sign.
The I/O is in `cluster.network`.
"""
