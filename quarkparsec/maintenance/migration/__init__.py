"""Migration from data format 2, which release 505ee707 wrote.

Old blocks stay as they are, with their hashes, but the current rules can't execute them. So the migration adds one
block, the *migration block*, which converts the state to the current form. It has no transactions, and replays start
after it (`Genesis.first_block`).

    files        converts cluster.json
    blocks       decodes old blocks and their legs, and re-encodes them
    edits        edits a shard's state directly, without transactions
    last_block   completes a block that was committed, but not applied, when the old node stopped
    databases    converts the rows of the root chain and of a shard
    transition   builds the migration block

`cluster.migration` handles the files, the verification, and the order that makes it safe to interrupt. Running nodes
need two parts of the old format, which are therefore in lower layers: quarkparsec/chain/genesis/format_2.py reads its
genesis files, and quarkparsec/state/well_known_parts.py finds the state of its predeploys.
"""
