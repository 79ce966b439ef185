"""Scripted scenarios on the simulated cluster. `scene` has their vocabulary, the other modules the scripts."""
