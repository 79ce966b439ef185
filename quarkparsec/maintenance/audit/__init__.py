"""Audits a cluster: do its databases agree with one another?

Nothing here takes part in an epoch. The databases of all shards and of the master are read at rest, and everything in
them is computed again: hashes, roots, sums, and on request every block since genesis.

    root_chain   root blocks follow from one another and from what their shards reported
    bodies       the body of a shard block fits its header
    tables       a shard's flat tables fit its state root and its part of the supply
    importing    an epoch is valid, by the code with which a follower decides that
    replaying    so is every epoch, when the shards' blocks are run again from genesis
    money        balances and pending fees are the supply; a shard gains what its legs say
    auditor      all of these, for a range of epochs
    backup_proof the members vouch for a backup up to one block, and the later ones are run again
    restoring    a lost shard database is made again, and checked in the same ways
    all_accounts the accounts of all shards as those of one chain; exporting writes them as a genesis file
    accusations  the evidence against a producer is checked on this node's own state
    rewinding    a stopped cluster drops its last blocks, and its states are checked against the earlier roots
"""
