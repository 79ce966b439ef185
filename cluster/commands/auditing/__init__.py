"""The audit as a command: copies of the databases, and a report for people and programs."""
