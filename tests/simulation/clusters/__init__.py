"""Several clusters in one simulation: a producer and its followers."""
