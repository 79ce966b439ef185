"""Data structures that know nothing of a chain: a cache, a back-off, and named tuples that can grow."""
