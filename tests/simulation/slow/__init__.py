"""A simulated cluster on slow processors and a slow network, under a load that goes on."""
