# Prometheus beside a Cairn cluster. `npm run watch` starts it with this file, intervals of 2 s and the orderers of the
# local cluster; anywhere else, write your orderers into targets/ and start it in this directory:
#
#   prometheus --config.file=prometheus.yml
#
# `instance` is the orderer's name: dashboards and alerts call it by that. `job` is the cluster: give each its own, with
# "cairn" in it, which is how the alert about a silent orderer finds its targets.
global:
  scrape_interval: 5s
  scrape_timeout: 2s
  evaluation_interval: 5s

rule_files:
  - "*.rules.yml"

# Where alerts are sent: docs/operations/monitoring.md has an example of such a file.
alerting:
  alertmanagers:
    - file_sd_configs:
        - files: ["alertmanagers/*.json"]

scrape_configs:
  - job_name: cairn
    file_sd_configs:
      - files: ["targets/*.json"]
        refresh_interval: 5s
