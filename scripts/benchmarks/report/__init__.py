"""Writes the figures of the manual.

contents   which benchmark writes which part of docs/reference/figures.md, and with which options
command    runs them in turn, and writes their tables
derived    the page's summary, the README's figures, and the cores from which shards pay
chart      draws the multiples of one shard
manual     reads and replaces the generated parts of a page
stamp      records how a part was measured, and finds parts that were edited or are outdated
"""
