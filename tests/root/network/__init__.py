"""The master's part in a network of clusters."""
