"""Writes the figures of the manual.

contents   which benchmark writes which part of docs/performance.md, and with which options
command    runs them in turn, and writes their tables and pictures
manual     reads and replaces the generated parts of a page
standings  the picture that compares the page's rates
"""
