# prometheus --config.file=cluster/metrics/prometheus.yml
global:
  scrape_interval: 2s
  evaluation_interval: 2s

rule_files: [alerts.yml]

# To be notified, name your Alertmanager:
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["127.0.0.1:9093"]

scrape_configs:
  # One job for each cluster. Its name must begin with "quarkparsec".
  - job_name: quarkparsec
    static_configs:
      # Each gateway shows the whole cluster. List all of them, so that one may fail.
      # A gateway only answers to an IP address, localhost, and the names in --http.vhosts.
      - targets: ["127.0.0.1:8545"]
