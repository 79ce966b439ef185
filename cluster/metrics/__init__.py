"""What the processes count and measure, and how Prometheus gets it. See docs/how-to/monitoring.md.

catalogue   every metric with its labels
measuring   histograms, and the metrics that all processes share
master_meter, slave_meter, gateway_meter    the metrics of each kind of process
exposition  Prometheus's text format
"""
