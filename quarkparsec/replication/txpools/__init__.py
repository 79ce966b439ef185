"""Replication of txpools: accepted transactions outlive their pool, their process and their host."""
