# Tests CairnFewerVoters. Its cases last for days, so they use a longer interval than alerts.test.yml.
rule_files: [../../../deploy/prometheus/alerts.rules.yml]
evaluation_interval: 5m
# The default order is random, and the previous result of another group is too old to be read.
group_eval_order: [cairn-leadership, cairn-trends]
tests:
  - name: "an unfinished rotation fires, despite an election, until it is finished"
    interval: 5m
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x11 2x23 3x5"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x19 0x21"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x11 2x23 3x5"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x20 1x20"
    alert_rule_test:
      - eval_time: 85m
        alertname: CairnFewerVoters
      - eval_time: 95m
        alertname: CairnFewerVoters
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: warning
            exp_annotations:
              summary: "mychannel was left with fewer voters: 2"
              runbook_url: docs/operations/alerts.md#cairnfewervoters
              description: "For 30 minutes, mychannel has had fewer voters than it had within the last three days. A key rotation or a replacement may be unfinished."
      - eval_time: 110m
        alertname: CairnFewerVoters
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: warning
            exp_annotations:
              summary: "mychannel was left with fewer voters: 2"
              runbook_url: docs/operations/alerts.md#cairnfewervoters
              description: "For 30 minutes, mychannel has had fewer voters than it had within the last three days. A key rotation or a replacement may be unfinished."
      - eval_time: 175m
        alertname: CairnFewerVoters
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: warning
            exp_annotations:
              summary: "mychannel was left with fewer voters: 2"
              runbook_url: docs/operations/alerts.md#cairnfewervoters
              description: "For 30 minutes, mychannel has had fewer voters than it had within the last three days. A key rotation or a replacement may be unfinished."
      - eval_time: 185m
        alertname: CairnFewerVoters
  - name: "a rotation that takes twenty minutes is silent"
    interval: 5m
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x11 2x3 3x20"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x36"
    alert_rule_test:
      - eval_time: 75m
        alertname: CairnFewerVoters
      - eval_time: 95m
        alertname: CairnFewerVoters
      - eval_time: 120m
        alertname: CairnFewerVoters
  - name: "a replacement that briefly adds a voter is silent"
    interval: 5m
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x11 4x3 3x20"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x36"
    alert_rule_test:
      - eval_time: 120m
        alertname: CairnFewerVoters
      - eval_time: 170m
        alertname: CairnFewerVoters
  - name: "a member that replays configurations with more or fewer voters is ignored"
    interval: 5m
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x36"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x36"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "5x11 1x11 3x12"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x36"
    alert_rule_test:
      - eval_time: 55m
        alertname: CairnFewerVoters
      - eval_time: 115m
        alertname: CairnFewerVoters
      - eval_time: 170m
        alertname: CairnFewerVoters
  - name: "a reduction from five voters to three fires for three days"
    interval: 5m
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "5x11 3x900"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x912"
    alert_rule_test:
      - eval_time: 2h
        alertname: CairnFewerVoters
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: warning
            exp_annotations:
              summary: "mychannel was left with fewer voters: 3"
              runbook_url: docs/operations/alerts.md#cairnfewervoters
              description: "For 30 minutes, mychannel has had fewer voters than it had within the last three days. A key rotation or a replacement may be unfinished."
      - eval_time: 71h
        alertname: CairnFewerVoters
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: warning
            exp_annotations:
              summary: "mychannel was left with fewer voters: 3"
              runbook_url: docs/operations/alerts.md#cairnfewervoters
              description: "For 30 minutes, mychannel has had fewer voters than it had within the last three days. A key rotation or a replacement may be unfinished."
      - eval_time: 74h
        alertname: CairnFewerVoters
