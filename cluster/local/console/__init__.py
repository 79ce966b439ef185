"""What the launcher prints: the progress of a start, the banner, blocks, and problems."""
