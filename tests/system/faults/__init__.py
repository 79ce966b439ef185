"""Faults in a running cluster: killed processes, damaged data, and full disks."""
