# Prometheus configuration for a Cairn cluster. `npm run watch` uses it for the local cluster, with
# 2 s intervals. Elsewhere, list your orderers in targets/ and start Prometheus in this directory:
#
#   prometheus --config.file=prometheus.yml --storage.tsdb.path=data
#
# Dashboards and alerts expect `instance` to be the orderer's name. Use one `job` per cluster, and
# include "cairn" in its name so that CairnOrdererDown can find its targets.
global:
  scrape_interval: 5s
  scrape_timeout: 5s
  evaluation_interval: 5s

rule_files:
  - "*.rules.yml"

# The Alertmanagers that receive alerts. See docs/operations/monitoring.md for an example file.
alerting:
  alertmanagers:
    - file_sd_configs:
        - files: ["alertmanagers/*.json"]

scrape_configs:
  - job_name: cairn
    file_sd_configs:
      - files: ["targets/*.json"]
        refresh_interval: 5s
