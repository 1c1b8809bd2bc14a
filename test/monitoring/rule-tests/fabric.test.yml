# Checks that each Fabric metric has the value of its Cairn equivalent. The last group runs the
# usual queries for Fabric's orderers.
rule_files: [../../../deploy/prometheus/fabric.rules.yml]
evaluation_interval: 15s
tests:
  - name: "reads, except on a channel with adapters"
    interval: 15s
    input_series:
      - series: 'cairn_read_blocks_total{channel="a",kind="fetch"}'
        values: "2x8"
      - series: 'cairn_read_blocks_total{channel="a",kind="deliver"}'
        values: "5x8"
      - series: 'cairn_read_requests_total{channel="a",kind="deliver",result="ok"}'
        values: "3x8"
      - series: 'cairn_read_requests_total{channel="a",kind="deliver",result="failed"}'
        values: "1x8"
      - series: 'cairn_read_requests_total{channel="a",kind="fetch",result="ok"}'
        values: "9x8"
      - series: 'cairn_read_blocks_total{channel="b",kind="deliver"}'
        values: "1x8"
      - series: 'cairn_read_requests_total{channel="b",kind="deliver",result="ok"}'
        values: "1x8"
      - series: 'cairn_channel_info{channel="b",ledger="1f"}'
        values: "1x8"
      - series: 'front_channel_is_serving{channel="b",ledger="1f"}'
        values: "1x8"
    promql_expr_test:
      - expr: deliver_blocks_sent
        eval_time: 1m
        exp_samples:
          - labels: 'deliver_blocks_sent{channel="a"}'
            value: 7
      - expr: deliver_requests_received
        eval_time: 1m
        exp_samples:
          - labels: 'deliver_requests_received{channel="a"}'
            value: 4

  - name: "one orderer, every name"
    interval: 15s
    input_series:
      - series: 'cairn_raft_is_leader{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "1x8"
      - series: 'cairn_raft_cluster_size{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "5x8"
      - series: 'cairn_raft_active_nodes{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "4x8"
      - series: 'cairn_ledger_height{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "8x8"
      - series: 'cairn_raft_leader_changes_total{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "3x8"
      - series: 'cairn_raft_proposals_failed_total{job="cairn",instance="orderer1",channel="mychannel",reason="transferring"}'
        values: "2x8"
      - series: 'cairn_raft_proposals_failed_total{job="cairn",instance="orderer1",channel="mychannel",reason="notLeader"}'
        values: "1x8"
      - series: 'cairn_raft_proposals_total{job="cairn",instance="orderer1",channel="mychannel",kind="config"}'
        values: "2x8"
      - series: 'cairn_raft_proposals_total{job="cairn",instance="orderer1",channel="mychannel",kind="data"}'
        values: "90x8"
      - series: 'cairn_store_persist_seconds_bucket{job="cairn",instance="orderer1",le="0.005"}'
        values: "4x8"
      - series: 'cairn_store_persist_seconds_sum{job="cairn",instance="orderer1"}'
        values: "0.5x8"
      - series: 'cairn_store_persist_seconds_count{job="cairn",instance="orderer1"}'
        values: "6x8"
      - series: 'cairn_submit_seconds_count{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "70x8"
      - series: 'cairn_submit_refused_total{job="cairn",instance="orderer1",channel="mychannel",code="OVERLOADED"}'
        values: "9x8"
      - series: 'cairn_ledger_block_fill_seconds_bucket{job="cairn",instance="orderer1",channel="mychannel",le="0.1"}'
        values: "11x8"
      - series: 'cairn_ledger_block_fill_seconds_sum{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "1.5x8"
      - series: 'cairn_ledger_block_fill_seconds_count{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "12x8"
      - series: 'cairn_channel_status{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "1x8"
      - series: 'cairn_channel_relation{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "1x8"
    promql_expr_test:
      - expr: consensus_etcdraft_is_leader
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_is_leader{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 1
      - expr: consensus_etcdraft_cluster_size
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 5
      - expr: consensus_etcdraft_active_nodes
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_active_nodes{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 4
      - expr: consensus_etcdraft_committed_block_number
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_committed_block_number{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 7
      - expr: ledger_blockchain_height
        eval_time: 1m
        exp_samples:
          - labels: 'ledger_blockchain_height{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 8
      - expr: consensus_etcdraft_leader_changes
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_leader_changes{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 3
      - expr: consensus_etcdraft_proposal_failures
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_proposal_failures{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 3
      - expr: consensus_etcdraft_config_proposals_received
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_config_proposals_received{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 2
      - expr: consensus_etcdraft_data_persist_duration_bucket
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_data_persist_duration_bucket{job="cairn",instance="orderer1",le="0.005"}'
            value: 4
      - expr: consensus_etcdraft_data_persist_duration_sum
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_data_persist_duration_sum{job="cairn",instance="orderer1"}'
            value: 0.5
      - expr: consensus_etcdraft_data_persist_duration_count
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_data_persist_duration_count{job="cairn",instance="orderer1"}'
            value: 6
      - expr: broadcast_processed_count
        eval_time: 1m
        exp_samples:
          - labels: 'broadcast_processed_count{job="cairn",instance="orderer1",channel="mychannel",status="SUCCESS",type="ENDORSER_TRANSACTION"}'
            value: 70
          - labels: 'broadcast_processed_count{job="cairn",instance="orderer1",channel="mychannel",status="OVERLOADED",type="ENDORSER_TRANSACTION"}'
            value: 9
      - expr: blockcutter_block_fill_duration_bucket
        eval_time: 1m
        exp_samples:
          - labels: 'blockcutter_block_fill_duration_bucket{job="cairn",instance="orderer1",channel="mychannel",le="0.1"}'
            value: 11
      - expr: blockcutter_block_fill_duration_sum
        eval_time: 1m
        exp_samples:
          - labels: 'blockcutter_block_fill_duration_sum{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 1.5
      - expr: blockcutter_block_fill_duration_count
        eval_time: 1m
        exp_samples:
          - labels: 'blockcutter_block_fill_duration_count{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 12
      - expr: participation_status
        eval_time: 1m
        exp_samples:
          - labels: 'participation_status{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 1
      - expr: participation_consensus_relation
        eval_time: 1m
        exp_samples:
          - labels: 'participation_consensus_relation{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 1

  - name: "Fabric's peers have a front for one of two channels, and nothing counts twice"
    interval: 15s
    input_series:
      - series: 'cairn_ledger_height{job="cairn",instance="orderer1",channel="trial"}'
        values: "50x8"
      - series: 'cairn_ledger_height{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "8x8"
      - series: 'cairn_submit_seconds_count{job="cairn",instance="orderer1",channel="trial"}'
        values: "70x8"
      - series: 'cairn_submit_refused_total{job="cairn",instance="orderer1",channel="trial",code="OVERLOADED"}'
        values: "9x8"
      - series: 'front_channel_is_serving{job="fabric",instance="front1",channel="trial"}'
        values: "1x8"
      - series: 'ledger_blockchain_height{job="fabric",instance="front1",channel="trial"}'
        values: "20x8"
      - series: 'broadcast_processed_count{job="fabric",instance="front1",channel="trial",status="SUCCESS",type="ENDORSER_TRANSACTION"}'
        values: "60x8"
    promql_expr_test:
      - expr: ledger_blockchain_height
        eval_time: 1m
        exp_samples:
          - labels: 'ledger_blockchain_height{job="fabric",instance="front1",channel="trial"}'
            value: 20
          - labels: 'ledger_blockchain_height{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 8
      - expr: sum(broadcast_processed_count)
        eval_time: 1m
        exp_samples:
          - labels: "{}"
            value: 60

  - name: "a front of one cluster leaves the channel of the same name in another one alone"
    interval: 15s
    input_series:
      - series: 'cairn_channel_info{job="cairn",instance="orderer1",channel="trial",ledger="ab12"}'
        values: "1x8"
      - series: 'cairn_ledger_height{job="cairn",instance="orderer1",channel="trial"}'
        values: "50x8"
      - series: 'cairn_submit_seconds_count{job="cairn",instance="orderer1",channel="trial"}'
        values: "70x8"
      - series: 'cairn_submit_refused_total{job="cairn",instance="orderer1",channel="trial",code="OVERLOADED"}'
        values: "9x8"
      - series: 'cairn_channel_info{job="other",instance="orderer1",channel="trial",ledger="cd34"}'
        values: "1x8"
      - series: 'cairn_ledger_height{job="other",instance="orderer1",channel="trial"}'
        values: "50x8"
      - series: 'cairn_submit_seconds_count{job="other",instance="orderer1",channel="trial"}'
        values: "70x8"
      - series: 'cairn_submit_refused_total{job="other",instance="orderer1",channel="trial",code="OVERLOADED"}'
        values: "9x8"
      - series: 'front_channel_is_serving{job="fabric",instance="front1",channel="trial",ledger="ab12"}'
        values: "1x8"
    promql_expr_test:
      - expr: ledger_blockchain_height
        eval_time: 1m
        exp_samples:
          - labels: 'ledger_blockchain_height{job="other",instance="orderer1",channel="trial"}'
            value: 50
      - expr: sum by (job) (broadcast_processed_count)
        eval_time: 1m
        exp_samples:
          - labels: '{job="other"}'
            value: 79

  - name: "five orderers, one of which leads and one of which stops: Fabric's queries"
    interval: 15s
    input_series:
      - series: 'cairn_raft_is_leader{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "0x4 stale"
      - series: 'cairn_raft_cluster_size{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "5x4 stale"
      - series: 'cairn_raft_is_leader{job="cairn",instance="orderer2",channel="mychannel"}'
        values: "0x12"
      - series: 'cairn_raft_cluster_size{job="cairn",instance="orderer2",channel="mychannel"}'
        values: "5x12"
      - series: 'cairn_raft_is_leader{job="cairn",instance="orderer3",channel="mychannel"}'
        values: "1x4 0x8"
      - series: 'cairn_raft_cluster_size{job="cairn",instance="orderer3",channel="mychannel"}'
        values: "5x12"
      - series: 'cairn_raft_is_leader{job="cairn",instance="orderer4",channel="mychannel"}'
        values: "0x12"
      - series: 'cairn_raft_cluster_size{job="cairn",instance="orderer4",channel="mychannel"}'
        values: "5x12"
      - series: 'cairn_raft_is_leader{job="cairn",instance="orderer5",channel="mychannel"}'
        values: "0x4 1x8"
      - series: 'cairn_raft_cluster_size{job="cairn",instance="orderer5",channel="mychannel"}'
        values: "5x12"
    promql_expr_test:
      - expr: consensus_etcdraft_is_leader>0
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_is_leader{job="cairn",instance="orderer3",channel="mychannel"}'
            value: 1
      - expr: count(consensus_etcdraft_is_leader{channel="mychannel"})
        eval_time: 1m
        exp_samples:
          - labels: "{}"
            value: 5
      - expr: consensus_etcdraft_cluster_size{channel="mychannel"}
        eval_time: 1m
        exp_samples:
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer1",channel="mychannel"}'
            value: 5
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer2",channel="mychannel"}'
            value: 5
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer3",channel="mychannel"}'
            value: 5
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer4",channel="mychannel"}'
            value: 5
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer5",channel="mychannel"}'
            value: 5
      - expr: consensus_etcdraft_is_leader>0
        eval_time: 2m
        exp_samples:
          - labels: 'consensus_etcdraft_is_leader{job="cairn",instance="orderer5",channel="mychannel"}'
            value: 1
      - expr: count(consensus_etcdraft_is_leader{channel="mychannel"})
        eval_time: 2m
        exp_samples:
          - labels: "{}"
            value: 4
      - expr: consensus_etcdraft_cluster_size{channel="mychannel"}
        eval_time: 2m
        exp_samples:
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer2",channel="mychannel"}'
            value: 5
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer3",channel="mychannel"}'
            value: 5
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer4",channel="mychannel"}'
            value: 5
          - labels: 'consensus_etcdraft_cluster_size{job="cairn",instance="orderer5",channel="mychannel"}'
            value: 5
