"""The commands for operators and developers. The files in scripts/ only start them."""
