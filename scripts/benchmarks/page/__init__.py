"""The live page in a real browser: what it costs, and its picture."""
