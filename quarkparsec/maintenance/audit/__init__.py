"""The audit, which verifies that a cluster's databases are consistent, and the repairs that use the same checks.

Nothing here takes part in an epoch. The databases of all shards and of the master are read at rest, and everything in
them is recomputed: hashes, roots, sums, and on request every block since genesis.

    auditor       selects and runs the checks for a range of epochs
    findings      collects the errors that they find
    root_chain    checks each root block against its parent and its shards' summaries
    bodies        checks the body of a shard block against its header
    tables        checks a shard's flat tables against its state root, and sums its balances
    money         checks the supply, and that each shard's balances change as its legs say
    importing     validates one epoch with the code that followers use
    replaying     validates every epoch, by re-executing all shard blocks
    catching_up   completes the last commit of a shard that was killed
    backup_proof  verifies a backup up to its last certificate, and re-executes the later blocks
    accusations   verifies evidence against a producer on this node's own state
    restoring     rebuilds a damaged shard database, and verifies it
    rewinding     drops the last blocks of a stopped cluster
    salvaging     cuts the databases of one surviving host to their last common block
    all_accounts  iterates over the accounts of all shards as one chain
    exporting     writes those accounts as a genesis file
"""
