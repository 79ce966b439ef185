"""Backups: a whole chain up to one root block, in one file; and new clusters that go on from there."""
