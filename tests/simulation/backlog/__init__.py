"""A cluster under a steady backlog, whose time is counted work."""
