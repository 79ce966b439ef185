"""The processes that write a continuous backup, and the reading of one for `restore`."""
