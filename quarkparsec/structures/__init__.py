"""Data structures that know nothing of a chain: a cache, a back-off, a duty cycle, and named tuples that can grow."""
