"""Pruning of old blocks.

The leading master decides which is the *first kept block* (`window`), and writes that with a root block. Every shard
hears of it with the commit. From then on, nothing shows an earlier block. Each database then deletes those in the
background, by itself: `pruner` for the root chain, and `shard.blocks.expiry` for a shard. No root and no replica
depends on how far that has come.

A wall clock alone makes no block old enough to be deleted: see `window`.

The state and the root block before the first kept block stay, so that it can be run again.
"""
