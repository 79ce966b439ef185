"""What a slave does to its databases in the background: scrubbing and pruning."""
