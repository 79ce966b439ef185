"""The history index of a shard: an inverted index from accounts and logs to transactions, and its searches.

It is derived data. Every replica builds its own in its database, behind the head and outside the commit. A search
scans the blocks that the index lacks, and checks each candidate against its row. So the index decides how long a
search takes, and never what it finds.

    steps           long work as a generator, which its caller can interrupt
    skimming        reads the accounts and logs in a transaction's row, without decoding it
    segments        the rows of the index: runs of blocks, each with roaring bitmaps
    indexer         adds new blocks, and drops what a rewind, a split or pruning has outdated
    candidates      the transactions that may match: looked up where there are segments, and scanned elsewhere
    searching       answers either kind of search
    tracing         finds the internal calls of blocks that an earlier release has executed
    progress        how far the index is
"""
