"""Commands for the operator of a running cluster."""
