"""Long runs at a fixed rate, to see whether anything grows or gets lost.

visitors       the transactions and the reads
ledger         what the visitors have been told, and whether it stays true
samples        what the processes use, and whether that is flat
command        the run on one machine, with a split in its middle
consortium     three hosts that produce, and three members
faults         the seeded plan of kills, pauses and cuts
proxy          spreads requests over the hosts, and asks another if one fails
hosts_command  the run on those hosts, with those faults
"""
