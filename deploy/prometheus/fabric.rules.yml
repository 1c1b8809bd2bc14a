# Records Cairn's metrics under the names that Hyperledger Fabric's orderer uses, so that existing
# queries, dashboards and alerts work unchanged. Only equivalent metrics are mapped.
# docs/reference/metrics.md lists the differences and omissions.
#
# Fabric adapters (docs/guides/fabric.md) export transaction and block counts under these names
# themselves. To avoid double counting, the rules exclude channels that have
# front_channel_is_serving. Its `ledger` label distinguishes channels of the same name in other
# clusters. Adapters of release 0.4 do not export that label.
groups:
  - name: fabric-consensus
    rules:
      # Selects the current members for the next rules. A former member that keeps its copy reports a
      # size of 0, and a forked copy reports the values of an abandoned history.
      - record: consensus_etcdraft_cluster_size
        expr: cairn_raft_cluster_size > 0 unless cairn_channel_forked == 1
      - record: consensus_etcdraft_is_leader
        expr: cairn_raft_is_leader and consensus_etcdraft_cluster_size
      - record: consensus_etcdraft_active_nodes
        expr: cairn_raft_active_nodes and consensus_etcdraft_cluster_size
      - record: consensus_etcdraft_committed_block_number
        expr: cairn_ledger_height - 1 and consensus_etcdraft_cluster_size
      - record: consensus_etcdraft_leader_changes
        expr: cairn_raft_leader_changes_total
      - record: consensus_etcdraft_proposal_failures
        expr: sum without (reason) (cairn_raft_proposals_failed_total)
      - record: consensus_etcdraft_config_proposals_received
        expr: sum without (kind) (cairn_raft_proposals_total{kind="config"})
      # These metrics have no channel label, because one write covers all channels.
      - record: consensus_etcdraft_data_persist_duration_bucket
        expr: cairn_store_persist_seconds_bucket
      - record: consensus_etcdraft_data_persist_duration_sum
        expr: cairn_store_persist_seconds_sum
      - record: consensus_etcdraft_data_persist_duration_count
        expr: cairn_store_persist_seconds_count

  # This group and fabric-blockcutter record dozens of series per channel, so they run less often.
  - name: fabric-broadcast
    interval: 15s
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

  - name: fabric-deliver
    rules:
      # Fabric also serves single blocks through Deliver, so fetched blocks count.
      - record: deliver_blocks_sent
        expr: >-
          sum without (kind) (cairn_read_blocks_total)
          unless ignoring (ledger) (cairn_channel_info and on (channel, ledger) front_channel_is_serving)
          unless on (channel) front_channel_is_serving{ledger=""}
      - record: deliver_requests_received
        expr: >-
          sum without (kind, result) (cairn_read_requests_total{kind="deliver"})
          unless ignoring (ledger) (cairn_channel_info and on (channel, ledger) front_channel_is_serving)
          unless on (channel) front_channel_is_serving{ledger=""}

  - name: fabric-blockcutter
    interval: 15s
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
