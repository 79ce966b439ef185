"""What each instruction does and costs. `table` puts them together for each fork."""
