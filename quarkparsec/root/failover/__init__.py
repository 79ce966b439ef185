"""Failover: the failure detector, leader eligibility, and who leads a shard or the chain next."""
