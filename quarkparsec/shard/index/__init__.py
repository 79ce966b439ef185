"""The history index of a shard: an inverted index from accounts and logs to transactions, and its searches.

The index is derived data. Every replica builds its own in its database, asynchronously and outside the commit. A
search scans the blocks that aren't indexed, and verifies each candidate against its row. So the index affects how
long a search takes, and never what it finds.

    steps           cooperative multitasking: long work as a generator, which its caller can interrupt
    skimming        reads the accounts and logs in a transaction's row, without decoding it
    postings        a kernel that extracts the terms of transactions, and sorts their postings
    segments        the storage format: runs of blocks, each with roaring bitmaps
    indexer         adds new blocks, and drops segments that a rewind, a split or pruning has made obsolete
    candidates      the transactions that may match: looked up where there are segments, and scanned elsewhere
    searching       the searches for logs and for the transactions of accounts
    tracing         backfills the internal calls of blocks that an earlier release executed
    progress        reports how much is indexed
"""
