"""A long run at a fixed rate, to see whether anything grows.

visitors  the transactions and the reads
samples   what the processes use, and whether that is flat
command   the run, with a split in its middle
"""
