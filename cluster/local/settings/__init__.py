"""The settings of a data directory with their origins: what its files say, and what a launcher has started with."""
