"""Failover: who leads a shard or the chain next.

shard_failover   the failure detector, and the choice of a shard's next leader; promotions carries that out
master_failover  whether a standby may lead
leader_transfer  a master on a broken network yields to one that reaches more slaves
eligibility      which slaves can lead now
packet_loss      which peers are behind a lossy link
stalls           stall detection, by a process's progress
"""
