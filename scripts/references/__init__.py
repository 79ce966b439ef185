"""Writes the references of the manual from the code, so that they can't disagree with it.

command       which part of which page comes from where, and `scripts/write-references`
markdown      tables, and the marks between which a generated part stands
units         sizes, times and powers, as the manual spells them
commands      the commands and their options, from click
files         the fields of `cluster.json` and of genesis files
limits        the fixed limits, from their constants
methods       the JSON-RPC methods, from their tables and docstrings
monitoring    the metrics, and the alerts for Prometheus
python_names  the Python names that programs may use
"""
