"""Writes the figures of the manual.

contents   which benchmark writes which part of docs/performance.md, and with which options
command    runs them in turn, and writes their tables
derived    the README's figures, and the cores from which shards pay
manual     reads and replaces the generated parts of a page
stamp      says how a part was measured, and finds those that are typed in or old
"""
