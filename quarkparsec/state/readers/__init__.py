"""The readers below a journal. They find accounts, words and codes, wherever those live.

    journal ─┬─ codes, words ─→ history ─→ spread ─┐
             └─ accounts ──────────────────────────┴─→ borrowed ─┬─→ shard ─→ the committed state
                                                                 ├─→ a lender, under a ticket
                                                                 └─→ placeholders

protocols   the interfaces that a journal needs from its readers
history     the history contract, which every shard derives from the hashes of the root blocks
spread      the slots of a spread contract are those of its partitions
borrowed    accounts of other shards, for one transaction or execution leg, and placeholders for missing ones
shard       this shard's own entries

`state.working_state` puts them together.
"""
