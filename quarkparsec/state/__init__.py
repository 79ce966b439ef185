"""The state of one shard: its accounts, their code and their storage.

account           an account as the trie commits to it
place             which shard this is, and so which accounts are its own
visibility        which accounts live in a shard, and what it knows of the others
spreading         where the slots of a spread contract are
walks             which calls would suffer if a contract were spread
resolving         finds the shard of an account, by following forwarding pointers
history_contract  the account that every shard derives from the hashes of the root blocks

entry             the working copy of an account during an epoch, and what the epoch changed
journal           all working copies of an epoch, warmth and an undo log: transactions run on it
readers/          find accounts, words and codes for the journal, wherever those live
working_state     a journal with its readers, and what comes from other shards
copies            what a run learns from a lent entry, and what goes back
missing           what the running transaction needs of other shards
paging            read-ahead for runs that ask other shards for one slot after another
sealing           from an epoch's changes to the new root and the rows to write
shard_state       the committed state, and how an epoch becomes part of it

tables            the layout of the database: every key
stored            reads and checks its rows
history           what each row held in earlier epochs
view              the state after an epoch, for readers
proof             accounts with their Merkle proofs
storage_size      estimates how many slots a contract has
saved_tries       copy-on-write versions of the tries, for proofs of earlier states
rewinding         restores the state of an earlier epoch from the history
first_state       the state after the chain's first block, from which replays start
word_table        the whole cluster's state as a table of numbers, for sums and predictions
well_known_parts  where data format 2 kept the state of predeploys
"""
