"""Migrates a data directory of an earlier release (`quarkparsec.maintenance.migration` converts the data).

directory   the steps, in an order that is safe to interrupt
building    makes the new databases beside the old ones, and verifies them
"""
