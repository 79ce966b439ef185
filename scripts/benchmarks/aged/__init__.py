"""An old chain with many blocks and logs, and what reading it costs."""
