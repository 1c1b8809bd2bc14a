# Checks the alert about old backups. It covers days, so it evaluates the rules less often than
# alerts.test.yml.
rule_files: [../../../deploy/prometheus/alerts.rules.yml]
evaluation_interval: 30m
# The default order is random, and the previous result of another group is too old to be read.
group_eval_order: [cairn-leadership, cairn-disks]
tests:
  - name: "only a channel whose backups have stopped is reported"
    interval: 30m
    input_series:
      # The orderer that made the only backup is gone.
      - series: 'cairn_channel_info{job="cairn",instance="orderer1",channel="stopped",ledger="stopped"}'
        values: "1x4"
      - series: 'cairn_store_last_backup_timestamp_seconds{job="cairn",instance="orderer1"}'
        values: "1800x4"
      - series: 'cairn_channel_info{job="cairn",instance="orderer2",channel="stopped",ledger="stopped"}'
        values: "1x100"
      - series: 'cairn_store_last_backup_timestamp_seconds{job="cairn",instance="orderer2"}'
        values: "0x100"
      # One member has an old backup, and another has recent ones.
      - series: 'cairn_channel_info{job="cairn",instance="orderer3",channel="regular",ledger="regular"}'
        values: "1x100"
      - series: 'cairn_store_last_backup_timestamp_seconds{job="cairn",instance="orderer3"}'
        values: "1800x100"
      - series: 'cairn_channel_info{job="cairn",instance="orderer4",channel="regular",ledger="regular"}'
        values: "1x100"
      - series: 'cairn_store_last_backup_timestamp_seconds{job="cairn",instance="orderer4"}'
        values: "0+1800x100"
      # No backup was ever made.
      - series: 'cairn_channel_info{job="cairn",instance="orderer5",channel="never",ledger="never"}'
        values: "1x100"
      - series: 'cairn_store_last_backup_timestamp_seconds{job="cairn",instance="orderer5"}'
        values: "0x100"
      # The channel was removed.
      - series: 'cairn_channel_info{job="cairn",instance="orderer6",channel="removed",ledger="removed"}'
        values: "1x4"
      - series: 'cairn_store_last_backup_timestamp_seconds{job="cairn",instance="orderer6"}'
        values: "1800x100"
    alert_rule_test:
      - eval_time: 48h
        alertname: CairnBackupOld
      - eval_time: 50h
        alertname: CairnBackupOld
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: stopped
              ledger: stopped
              severity: warning
            exp_annotations:
              summary: "The newest backup of stopped is old"
              runbook_url: docs/operations/alerts.md#cairnbackupold
              description: "No member of stopped has been backed up for 2d 1h 30m 0s. If all members are lost, so are the blocks since then."
  - name: "a backup with a time in the future does not silence the alert"
    interval: 30m
    input_series:
      - series: 'cairn_channel_info{job="cairn",instance="orderer1",channel="corrected",ledger="corrected"}'
        values: "1x100"
      - series: 'cairn_store_last_backup_timestamp_seconds{job="cairn",instance="orderer1"}'
        values: "0 31536000 3600x98"
      - series: 'cairn_channel_info{job="cairn",instance="orderer2",channel="uncorrected",ledger="uncorrected"}'
        values: "1x100"
      - series: 'cairn_store_last_backup_timestamp_seconds{job="cairn",instance="orderer2"}'
        values: "0 1800 31536000x98"
    promql_expr_test:
      - eval_time: 50h
        expr: count(ALERTS{alertname="CairnBackupOld",alertstate="firing"})
        exp_samples:
          - value: 2
  - name: "the backups of a former member count only for its other channels"
    interval: 30m
    input_series:
      - series: 'cairn_channel_info{job="cairn",instance="orderer1",channel="left",ledger="left"}'
        values: "1x100"
      - series: 'cairn_raft_cluster_size{job="cairn",instance="orderer1",channel="left"}'
        values: "3 3 0x98"
      - series: 'cairn_channel_info{job="cairn",instance="orderer2",channel="left",ledger="left"}'
        values: "1x100"
      - series: 'cairn_channel_info{job="cairn",instance="orderer1",channel="other",ledger="other"}'
        values: "1x100"
      - series: 'cairn_raft_cluster_size{job="cairn",instance="orderer1",channel="other"}'
        values: "3x100"
      - series: 'cairn_store_last_backup_timestamp_seconds{job="cairn",instance="orderer1"}'
        values: "0+1800x100"
    promql_expr_test:
      - eval_time: 50h
        expr: count by (channel) (ALERTS{alertname="CairnBackupOld",alertstate="firing"})
        exp_samples:
          - labels: '{channel="left"}'
            value: 1
