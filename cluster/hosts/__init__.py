"""A cluster on several hosts: how hosts are set up, run, join, retire and replace others.

bundle            the archive from which a new host is set up
first_start       refuses a new chain where a backup has one
running           runs one host's processes
roster_follower   keeps a host's cluster.json in step with the roster
own_etcd          this host's etcd member
joining           adds this machine as a host
replacing         replaces a failed host with this machine
presence          which hosts are connected
status_snapshot   the planner's input, from a gateway's answers
forecast          what a requested change would do
progress          prints how the planner carries it out
"""
