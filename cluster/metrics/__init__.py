"""What the processes count and measure, and how Prometheus gets it. See docs/how-to/monitoring.md."""
