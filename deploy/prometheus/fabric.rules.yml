# The names that Hyperledger Fabric's orderer gives to the same things, so that queries, dashboards and alerts written for it
# run here unchanged. Only what means the same has a name here; docs/operations/monitoring.md says what differs and what has none.
# Where Fabric's peers order through fronts (docs/guides/fabric.md), the fronts count transactions and blocks under these names
# themselves. Each of them has front_channel_is_serving, and its channels are left out here, so that nothing counts twice.
# Its label `ledger` tells them from channels of the same name in other clusters. Fronts of 0.4 do not have it.
groups:
  - name: fabric-consensus
    rules:
      - record: consensus_etcdraft_is_leader
        expr: cairn_raft_is_leader
      - record: consensus_etcdraft_cluster_size
        expr: cairn_raft_cluster_size
      - record: consensus_etcdraft_active_nodes
        expr: cairn_raft_active_nodes
      - record: consensus_etcdraft_committed_block_number
        expr: cairn_ledger_height - 1
      - record: consensus_etcdraft_leader_changes
        expr: cairn_raft_leader_changes_total
      - record: consensus_etcdraft_proposal_failures
        expr: sum without (reason) (cairn_raft_proposals_failed_total)
      - record: consensus_etcdraft_config_proposals_received
        expr: sum without (kind) (cairn_raft_proposals_total{kind="config"})
      # One write holds what all channels had to write: these have no channel.
      - record: consensus_etcdraft_data_persist_duration_bucket
        expr: cairn_store_persist_seconds_bucket
      - record: consensus_etcdraft_data_persist_duration_sum
        expr: cairn_store_persist_seconds_sum
      - record: consensus_etcdraft_data_persist_duration_count
        expr: cairn_store_persist_seconds_count

  - name: fabric-broadcast
    rules:
      - record: broadcast_processed_count
        expr: >-
          cairn_submit_seconds_count
          unless ignoring (ledger) (cairn_channel_info and on (channel, ledger) front_channel_is_serving)
          unless on (channel) front_channel_is_serving{ledger=""}
        labels:
          status: SUCCESS
          type: ENDORSER_TRANSACTION
      - record: broadcast_processed_count
        expr: >-
          sum without (code) (label_replace(cairn_submit_refused_total, "status", "$1", "code", "(.+)"))
          unless ignoring (ledger, status) (cairn_channel_info and on (channel, ledger) front_channel_is_serving)
          unless on (channel) front_channel_is_serving{ledger=""}
        labels:
          type: ENDORSER_TRANSACTION

  - name: fabric-blockcutter
    rules:
      - record: blockcutter_block_fill_duration_bucket
        expr: cairn_ledger_block_fill_seconds_bucket
      - record: blockcutter_block_fill_duration_sum
        expr: cairn_ledger_block_fill_seconds_sum
      - record: blockcutter_block_fill_duration_count
        expr: cairn_ledger_block_fill_seconds_count

  - name: fabric-ledger
    rules:
      - record: ledger_blockchain_height
        expr: >-
          cairn_ledger_height
          unless ignoring (ledger) (cairn_channel_info and on (channel, ledger) front_channel_is_serving)
          unless on (channel) front_channel_is_serving{ledger=""}
      - record: participation_status
        expr: cairn_channel_status
      - record: participation_consensus_relation
        expr: cairn_channel_relation
