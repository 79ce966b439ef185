"""What several masters agree on through etcd.

etcd_client      a client of etcd's JSON gateway
leadership       leader election among the masters
etcd_log         the root log in etcd
roster           the record of the hosts, and of what operators have requested for them
etcd_membership  adds, promotes and removes etcd members
etcd_health      whether each etcd member commits writes
log_tools        what an operator can do with the root log while no master runs
"""
