"""The state of one shard: its accounts, their code and their storage.

account           an account as the trie commits to it
place             which shard this is, and so which accounts are its own
visibility        which accounts live in a shard, and what it knows of the others
spreading         where the slots of a spread contract are

entry             the working copy of an account during an epoch, and what the epoch changed
journal           all working copies of an epoch, with an undo log: transactions run on it
visible_accounts  its half that only reads: which accounts a transaction sees
borrowed_accounts  those that the journal has for one transaction only
history_contract  the account that every shard derives from the hashes of the root blocks
missing           what the running transaction needs of other shards
sealing           from those changes to the new root and the rows to write
shard_state       the committed state, and how an epoch becomes part of it
sweeping          after a split, rewrites the accounts that now belong to the other shard

tables            the layout of the database: every key
stored            reads and checks its rows
history           what each row held in earlier epochs
view              the state after an epoch, for readers
proof             accounts with their Merkle proofs
"""
