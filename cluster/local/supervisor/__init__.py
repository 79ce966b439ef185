"""Process supervision: starts the processes of a cluster, keeps their logs, and restarts those that exit.

watchdog   runs and restarts the processes
log_files  rotates their logs, and copies important lines to the console
readiness  waits until a started cluster answers
adding     adds a started slave to its cluster
"""
