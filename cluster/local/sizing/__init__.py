"""Fits a cluster to its machine.

choice         how many processes a new cluster gets
break_even     from how many cores shards pay
python_build   whether the interpreter is an optimised build
huge_pages     larger pages for each process's memory
"""
