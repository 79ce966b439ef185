"""The I/O of following other clusters."""
