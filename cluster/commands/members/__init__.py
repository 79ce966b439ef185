"""The commands and options for a chain with members: their keys, who they are, and their approval of changes."""
