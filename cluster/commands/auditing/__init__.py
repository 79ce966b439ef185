"""`quarkparsec audit`: `opening` copies the databases, and `command` runs the audit and prints its report."""
