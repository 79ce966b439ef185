"""Masters whose clocks jump, over weeks of simulated time."""
