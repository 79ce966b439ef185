"""Migration from data format 2, which release 505ee707 wrote.

Old blocks stay as they are, with their hashes, but today's rules can't execute them. So the migration adds one block,
the *migration block*, which brings the state into today's form. It has no transactions, and replays begin after it
(`Genesis.first_block`).

    files        cluster.json in its old form
    blocks       old blocks in today's encoding, and what their legs said
    edits        changes of a shard's state that no transaction makes
    last_block   completes a block that was committed, but not applied, when the old node stopped
    databases    converts the rows of the root chain and of a shard
    transition   makes the migration block

`cluster.migration` has the files, the verification, and the order that makes it safe to interrupt. Running nodes need
two things of that format, which therefore lie lower: quarkparsec/chain/genesis/format_2.py reads its genesis files,
and quarkparsec/state/well_known_parts.py finds the state of its well-known contracts.
"""
