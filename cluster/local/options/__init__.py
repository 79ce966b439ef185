"""The launchers' flags: their table, and how each is remembered or not."""
