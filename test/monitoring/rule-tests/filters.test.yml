# Tests the series that the dashboards read under a filter. filters.long.test.ts tests the queries.
rule_files:
  - ../../../deploy/prometheus/alerts.rules.yml
evaluation_interval: 15s
group_eval_order: [cairn-memory, cairn-leadership]
tests:
  - name: a silent channel and its alert are repeated with the labels of its last member
    interval: 15s
    input_series:
      - series: cairn_build_info{job="cairn",instance="orderer1",env="prod"}
        values: 1x4 stale
      - series: cairn_channel_info{job="cairn",instance="orderer1",env="prod",channel="mychannel",ledger="a"}
        values: 1x4 stale
      - series: cairn_raft_cluster_size{job="cairn",instance="orderer1",env="prod",channel="mychannel"}
        values: 1x4 stale
    promql_expr_test:
      - expr: cairn:by_target:channel_known
        eval_time: 4m
        exp_samples:
          - labels: cairn:by_target:channel_known{job="cairn",instance="orderer1",env="prod",channel="mychannel",ledger="a"}
            value: 1
      - expr: cairn:by_target:channel_unhealthy
        eval_time: 4m
        exp_samples:
          - labels: cairn:by_target:channel_unhealthy{job="cairn",instance="orderer1",env="prod",channel="mychannel",ledger="a"}
            value: 2
      - expr: cairn:by_target:alerts
        eval_time: 4m
        exp_samples:
          - labels: cairn:by_target:alerts{job="cairn",instance="orderer1",env="prod",channel="mychannel",ledger="a",alertname="CairnNoLeader",alertstate="firing",severity="critical"}
            value: 1
