"""Process supervision: starts the processes of a cluster, keeps their logs, and restarts those that exit."""
