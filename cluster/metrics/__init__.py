"""What the processes count and measure, and how Prometheus gets it. See docs/monitoring.md."""
