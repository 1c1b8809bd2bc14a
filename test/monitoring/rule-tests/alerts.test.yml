# Checks that each alert fires with the expected text, and that none fires on a healthy cluster. The
# test suite runs this file. To run it manually:
#
#   promtool test rules test/monitoring/rule-tests/alerts.test.yml
rule_files: [../../../deploy/prometheus/alerts.rules.yml]
evaluation_interval: 15s
# The default order is random, which would delay some alerts by one evaluation.
group_eval_order:
  - cairn-memory
  - cairn-leadership
  - cairn-submissions
  - cairn-trends
  - cairn-blocks
  - cairn-orderers
  - cairn-rest-api
  - cairn-disks
  - cairn-postgres
  - cairn-fabric
tests:
  - name: "nothing fires while all is well"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x240"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x240"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "3x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x240"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x240"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x240"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x240"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x240"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1x240"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1x240"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1000x240"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1000x240"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1000x240"
      - series: 'cairn_raft_follower_lag_blocks{job="cairn",channel="mychannel",instance="orderer1",peer="orderer2"}'
        values: "40x240"
      - series: 'cairn_submit_queue_transactions{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "5+1x240"
      - series: 'cairn_submit_queue_transactions{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x240"
      - series: 'cairn_submit_queue_transactions{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x240"
      - series: 'cairn_raft_blocks_in_flight{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x240"
      - series: 'cairn_raft_blocks_in_flight{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x240"
      - series: 'cairn_raft_blocks_in_flight{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "3x240"
      - series: 'cairn_raft_commit_index{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1+7x240"
      - series: 'cairn_raft_commit_index{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1+7x240"
      - series: 'cairn_raft_commit_index{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1+7x240"
      - series: 'cairn_submit_refused_total{job="cairn",channel="mychannel",instance="orderer1",code="OVERLOADED"}'
        values: "0x240"
      - series: 'cairn_ledger_verify_failures_total{job="cairn",channel="mychannel",instance="orderer1",reason="SIGNATURE"}'
        values: "0x240"
      - series: 'cairn_channel_status{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x240"
      - series: 'cairn_channel_status{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1x240"
      - series: 'cairn_channel_status{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1x240"
      - series: 'cairn_channel_forked{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x240"
      - series: 'cairn_store_scrub_age_seconds{job="cairn",instance="orderer1"}'
        values: "86400x240"
      - series: 'cairn_store_damaged_records{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x240"
      - series: 'cairn_ledger_clock_skewed_total{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x240"
      - series: 'cairn_ledger_clock_skewed_total{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x240"
      - series: 'cairn_ledger_clock_skewed_total{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x240"
      - series: 'up{job="cairn",instance="orderer1"}'
        values: "1x240"
      - series: 'up{job="cairn",instance="orderer2"}'
        values: "1x240"
      - series: 'up{job="cairn",instance="orderer3"}'
        values: "1x240"
      - series: 'cairn_transport_connected{job="cairn",instance="orderer1"}'
        values: "1x240"
      - series: 'cairn_transport_connected{job="cairn",instance="orderer2"}'
        values: "1x240"
      - series: 'cairn_transport_connected{job="cairn",instance="orderer3"}'
        values: "1x240"
      - series: 'cairn_transport_dropped_total{job="cairn",instance="orderer1",reason="notMember"}'
        values: "0x240"
      - series: 'nodejs_eventloop_lag_p99_seconds{job="cairn",instance="orderer1"}'
        values: "0.011x240"
      - series: 'cairn_build_info{job="cairn",instance="orderer1",version="0.1.0"}'
        values: "1x240"
      - series: 'nodejs_eventloop_lag_p99_seconds{job="cairn",instance="another-service"}'
        values: "9x240"
      - series: 'cairn_transport_credentials_expire_timestamp_seconds{job="cairn",instance="orderer1"}'
        values: "4102444800x240"
      - series: 'cairn_transport_certificate_expire_timestamp_seconds{job="cairn",instance="orderer1",certificate="server"}'
        values: "4102444800x240"
      - series: 'cairn_store_disk_room_bytes{job="cairn",instance="orderer1"}'
        values: "90000000000x240"
      - series: 'cairn_store_persist_seconds_bucket{job="cairn",instance="orderer1",le="0.005"}'
        values: "0+15x240"
      - series: 'cairn_store_persist_seconds_bucket{job="cairn",instance="orderer1",le="+Inf"}'
        values: "0+15x240"
      - series: 'cairn_store_disk_free_bytes{job="cairn",instance="orderer1"}'
        values: "100000000000x240"
      - series: 'cairn_store_disk_bytes{job="cairn",instance="orderer1"}'
        values: "1000000000+1000000x240"
      - series: 'cairn_postgres_working{job="cairn",channel="mychannel",instance="shop"}'
        values: "1x240"
      - series: 'cairn_postgres_lag_blocks{job="cairn",channel="mychannel",instance="shop"}'
        values: "20x240"
      - series: 'cairn_postgres_waiting_seconds{job="cairn",channel="mychannel",instance="shop"}'
        values: "2x240"
      - series: 'cairn_postgres_refused_rows{job="cairn",channel="mychannel",instance="shop"}'
        values: "0x240"
      - series: 'cairn_channel_health{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x240"
      - series: 'cairn_channel_leader_info{job="cairn",channel="mychannel",instance="orderer1",leader="orderer1"}'
        values: "1x240"
      - series: 'cairn_ledger_transactions_total{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0+9000x240"
      - series: 'cairn_ledger_duplicates_total{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x240"
      - series: 'cairn_submit_refused_total{job="cairn",channel="mychannel",instance="orderer1",code="ID_CONFLICT"}'
        values: "0x240"
    alert_rule_test:
      - eval_time: 50m
        alertname: CairnChannelUnavailable
      - eval_time: 50m
        alertname: CairnSubmissionsFailing
      - eval_time: 50m
        alertname: CairnNoLeader
      - eval_time: 50m
        alertname: CairnSeveralLeaders
      - eval_time: 50m
        alertname: CairnMembersDown
      - eval_time: 50m
        alertname: CairnOneFailureFromStopping
      - eval_time: 50m
        alertname: CairnFewerVoters
      - eval_time: 50m
        alertname: CairnManyLeaderChanges
      - eval_time: 50m
        alertname: CairnFollowerLags
      - eval_time: 50m
        alertname: CairnReleasesApart
      - eval_time: 50m
        alertname: CairnSubmissionsStuck
      - eval_time: 50m
        alertname: CairnOverloaded
      - eval_time: 50m
        alertname: CairnBlocksRefused
      - eval_time: 50m
        alertname: CairnChannelFailed
      - eval_time: 50m
        alertname: CairnChannelMissing
      - eval_time: 50m
        alertname: CairnChannelForked
      - eval_time: 50m
        alertname: CairnTwoHistories
      - eval_time: 50m
        alertname: CairnContradiction
      - eval_time: 50m
        alertname: CairnNotCertified
      - eval_time: 50m
        alertname: CairnDataDamaged
      - eval_time: 50m
        alertname: CairnScrubOverdue
      - eval_time: 50m
        alertname: CairnClocksApart
      - eval_time: 50m
        alertname: CairnOrdererDown
      - eval_time: 50m
        alertname: CairnNatsDisconnected
      - eval_time: 50m
        alertname: CairnPeerSilent
      - eval_time: 50m
        alertname: CairnAwaitingConsent
      - eval_time: 50m
        alertname: CairnNatsServerMissing
      - eval_time: 50m
        alertname: CairnOnFallbackServer
      - eval_time: 50m
        alertname: CairnMessagesDropped
      - eval_time: 50m
        alertname: CairnForgedMessages
      - eval_time: 50m
        alertname: CairnEventLoopLag
      - eval_time: 50m
        alertname: CairnCredentialsExpire
      - eval_time: 50m
        alertname: CairnCertificateExpires
      - eval_time: 50m
        alertname: CairnHttpsCertificateExpires
      - eval_time: 50m
        alertname: CairnRestApiClosed
      - eval_time: 50m
        alertname: CairnKeyRefreshFailing
      - eval_time: 50m
        alertname: CairnAccessLogDropping
      - eval_time: 50m
        alertname: CairnSlowDisk
      - eval_time: 50m
        alertname: CairnDiskFilling
      - eval_time: 50m
        alertname: CairnDiskAlmostFull
      - eval_time: 50m
        alertname: CairnBackupOld
      - eval_time: 50m
        alertname: CairnDataFileNearLimit
      - eval_time: 50m
        alertname: CairnArchiveFaulty
      - eval_time: 50m
        alertname: CairnOldBlocksStay
      - eval_time: 50m
        alertname: CairnFabricCertificateExpires
      - eval_time: 50m
        alertname: CairnTablesBehind
      - eval_time: 50m
        alertname: CairnRowsRefused
      - eval_time: 50m
        alertname: CairnGatewayWaiting
      - eval_time: 50m
        alertname: CairnFabricAdapterWaiting
      - eval_time: 50m
        alertname: CairnOrdererRestarting
  - name: "a channel that nobody leads"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x240"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x240"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "3x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x8 0x40"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x8 0x40"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1x9 0x40"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1x9 0x40"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnNoLeader
      - eval_time: 4m
        alertname: CairnNoLeader
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: critical
            exp_annotations:
              summary: "No scraped orderer reports a leader for mychannel"
              runbook_url: docs/operations/alerts.md#cairnnoleader
              description: "No scraped orderer has reported a leader for mychannel for at least one of the last two minutes. Either the channel cannot commit, or it continues on members that Prometheus does not reach."
  - name: "a channel whose members are all gone"
    interval: 15s
    input_series:
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer1",ledger="ab12"}'
        values: "1x8"
      - series: 'cairn_build_info{job="cairn",instance="orderer1",version="0.11.0"}'
        values: "1x8"
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer2",ledger="ab12"}'
        values: "1x8"
      - series: 'cairn_build_info{job="cairn",instance="orderer2",version="0.11.0"}'
        values: "1x8"
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer3",ledger="ab12"}'
        values: "1x8"
      - series: 'cairn_build_info{job="cairn",instance="orderer3",version="0.11.0"}'
        values: "1x100"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x8"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x8"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "3x8"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x8"
      - series: 'up{job="cairn",instance="orderer1"}'
        values: "1x8 0x100"
      - series: 'up{job="cairn",instance="orderer2"}'
        values: "1x8 0x100"
      - series: 'up{job="cairn",instance="orderer3"}'
        values: "1x100"
    promql_expr_test:
      - expr: cairn:channel_known
        eval_time: 20m
        exp_samples:
          - labels: 'cairn:channel_known{job="cairn",channel="mychannel",ledger="ab12"}'
            value: 1
    alert_rule_test:
      - eval_time: 20m
        alertname: CairnNoLeader
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              ledger: ab12
              severity: critical
            exp_annotations:
              summary: "No scraped orderer reports a leader for mychannel"
              runbook_url: docs/operations/alerts.md#cairnnoleader
              description: "No scraped orderer has reported a leader for mychannel for at least one of the last two minutes. Either the channel cannot commit, or it continues on members that Prometheus does not reach."
  - name: "two that say they lead: for a moment it is normal, longer it is not"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x240"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x240"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "3x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x8 1x2 0x10 1x40"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x240"
    alert_rule_test:
      - eval_time: 2m30s
        alertname: CairnSeveralLeaders
      - eval_time: 7m
        alertname: CairnSeveralLeaders
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: critical
            exp_annotations:
              summary: "mychannel has 2 leaders"
              runbook_url: docs/operations/alerts.md#cairnseveralleaders
              description: "2 orderers report that they are the leader of mychannel. This is normal only briefly, until a disconnected leader steps down."
  - name: "a recovered orderer leads beside the old majority"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x240"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1x240"
      - series: 'cairn_raft_term{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "7x240"
      - series: 'cairn_raft_term{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1000002x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x5 0x14 1x40"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x3 1x240"
    alert_rule_test:
      # The old majority has stopped within two scrapes of the recovery.
      - eval_time: 1m45s
        alertname: CairnTwoHistories
      - eval_time: 7m
        alertname: CairnTwoHistories
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: critical
            exp_annotations:
              summary: "mychannel has two histories"
              runbook_url: docs/operations/alerts.md#cairntwohistories
              description: 'Some members of mychannel ignore a recovery, or have not learned of it. Receipts from one history will be void. Stop the applications, and run "cairn status -c mychannel", which shows both histories and how to end one.'
  - name: "a leadership transfer between scrapes that are a minute apart"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x12"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x12"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1 _ _ _ 1 _ _ _ 0 _ _ _ 0"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "_ 0 _ _ _ 1 _ _ _ 1 _ _ _"
    alert_rule_test:
      - eval_time: 1m45s
        alertname: CairnSeveralLeaders
  - name: "one of three is gone"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x240"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x240"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "3x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x40"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x40"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x40"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x8 2x40"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x40"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x40"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnMembersDown
      - eval_time: 4m
        alertname: CairnMembersDown
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: warning
            exp_annotations:
              summary: "Members of mychannel are down: 1"
              runbook_url: docs/operations/alerts.md#cairnmembersdown
              description: "The leader of mychannel has been missing 1 of its members for a minute."
      - eval_time: 4m
        alertname: CairnOneFailureFromStopping
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: critical
            exp_annotations:
              summary: "mychannel cannot tolerate another failure"
              runbook_url: docs/operations/alerts.md#cairnonefailurefromstopping
              description: "Only a bare quorum of the voters of mychannel is working. Ordering stops if one more fails."
      - eval_time: 4m
        alertname: CairnNoLeader
  - name: "one of five is gone: one more may go"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "5x40"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x40"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "4x40"
    alert_rule_test:
      - eval_time: 4m
        alertname: CairnMembersDown
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              severity: warning
            exp_annotations:
              summary: "Members of mychannel are down: 1"
              runbook_url: docs/operations/alerts.md#cairnmembersdown
              description: "The leader of mychannel has been missing 1 of its members for a minute."
      - eval_time: 4m
        alertname: CairnOneFailureFromStopping
  - name: "the leader changes every two minutes, between two orderers"
    interval: 15s
    input_series:
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer1",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer2",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x7 0x7 1x7 0x7 1x7 0x7 1x60"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x7 1x7 0x7 1x7 0x7 1x7 0x60"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "100x7 220x7 340x7 460x7 580x7 700x7 820x60"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "100x7 220x7 340x7 460x7 580x7 700x7 820x60"
    alert_rule_test:
      - eval_time: 14m
        alertname: CairnManyLeaderChanges
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              ledger: ab12
              severity: warning
            exp_annotations:
              summary: "mychannel has frequent leader changes"
              runbook_url: docs/operations/alerts.md#cairnmanyleaderchanges
              description: "The leader of mychannel has changed 6 times in 15 minutes, excluding leadership transfers. Each change pauses ordering for one or two seconds."
  - name: "three changes of leader, and an orderer that finds the leader again after each of its six restarts"
    interval: 15s
    input_series:
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x8 0x100"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x8 _ 1x8 0x8 1x100"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x16 _ _ 1x7 0x100"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer4"}'
        values: "0x3 _ _ 0x3 _ _ 0x3 _ _ 0x3 _ _ 0x3 _ _ 0x3 _ _ 0x60"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "100x8 240x100"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "100x8 _ 240x8 390x8 510x100"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "100x16 _ _ 390x7 510x100"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer4"}'
        values: "100x3 _ _ 130x3 _ _ 210x3 _ _ 290x3 _ _ 370x3 _ _ 450x3 _ _ 530x60"
      - series: 'cairn_raft_leader_changes_total{job="cairn",channel="mychannel",instance="orderer4"}'
        values: "1x3 _ _ 2x3 _ _ 3x3 _ _ 4x3 _ _ 5x3 _ _ 6x3 _ _ 7x60"
    alert_rule_test:
      - eval_time: 14m
        alertname: CairnManyLeaderChanges
    promql_expr_test:
      - eval_time: 14m
        expr: |
          changes(
            max by (job, channel) (
              cairn_raft_leader_since_timestamp_seconds and cairn_raft_is_leader == 1
            )[15m:15s]
          )
        exp_samples:
          - labels: '{job="cairn", channel="mychannel"}'
            value: 3
  - name: "a channel that was removed, on orderers that run on, and one that is stopped later"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x20"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x20"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "3x20"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x20"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1x20"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1x20"
      - series: 'up{job="cairn",instance="orderer1"}'
        values: "1x240"
      - series: 'up{job="cairn",instance="orderer2"}'
        values: "1x240"
      - series: 'up{job="cairn",instance="orderer3"}'
        values: "1x60 0x180"
    alert_rule_test:
      - eval_time: 8m
        alertname: CairnNoLeader
      - eval_time: 17m
        alertname: CairnNoLeader
      - eval_time: 50m
        alertname: CairnNoLeader
  - name: "a removed channel whose blocks are still there has no voters and needs no leader"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x8 0x60"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x8 0x60"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "3x8 0x60"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x8 0x60"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1x8 0x60"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1x8 0x60"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x8 0x60"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x60"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x60"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x8 0x60"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x60"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x60"
    alert_rule_test:
      - eval_time: 10m
        alertname: CairnNoLeader
      - eval_time: 10m
        alertname: CairnMembersDown
      - eval_time: 10m
        alertname: CairnOneFailureFromStopping
  - name: "a leader whose metrics Prometheus does not reach, and that the others follow"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x60"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "3x60"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1x60"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1x60"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x60"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x60"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x60"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x60"
      - series: 'up{job="cairn",instance="orderer1"}'
        values: "0x60"
      - series: 'up{job="cairn",instance="orderer2"}'
        values: "1x60"
      - series: 'up{job="cairn",instance="orderer3"}'
        values: "1x60"
    alert_rule_test:
      - eval_time: 10m
        alertname: CairnNoLeader
      - eval_time: 10m
        alertname: CairnMembersDown
      - eval_time: 10m
        alertname: CairnOneFailureFromStopping
  - name: "five voters became three, and one orderer has not learned of it; and a channel of one"
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "5x8 3x60"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "5x8 3x60"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x68"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "5x68"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x68"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x68"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="alone",instance="orderer1"}'
        values: "1x68"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="alone",instance="orderer1"}'
        values: "1x68"
      - series: 'cairn_raft_is_leader{job="cairn",channel="alone",instance="orderer1"}'
        values: "1x68"
    alert_rule_test:
      - eval_time: 10m
        alertname: CairnMembersDown
      - eval_time: 10m
        alertname: CairnOneFailureFromStopping
  - name: "a former leader keeps a block that was never committed, in a channel without submissions"
    interval: 15s
    input_series:
      - series: 'cairn_submit_queue_transactions{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x60"
      - series: 'cairn_raft_blocks_in_flight{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x60"
      - series: 'cairn_raft_commit_index{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "9x60"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x60"
      - series: 'cairn_submit_queue_transactions{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x60"
      - series: 'cairn_raft_blocks_in_flight{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x60"
      - series: 'cairn_raft_commit_index{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "9x60"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1x60"
    alert_rule_test:
      - eval_time: 10m
        alertname: CairnSubmissionsStuck
  - name: "a member that stays behind"
    interval: 15s
    input_series:
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer1",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_raft_follower_lag_blocks{job="cairn",channel="mychannel",instance="orderer1",peer="orderer3"}'
        values: "0x8 10+50x60"
    alert_rule_test:
      - eval_time: 4m
        alertname: CairnFollowerLags
      - eval_time: 10m
        alertname: CairnFollowerLags
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              ledger: ab12
              peer: orderer3
              severity: warning
            exp_annotations:
              summary: "orderer3 is behind on mychannel"
              runbook_url: docs/operations/alerts.md#cairnfollowerlags
              description: "orderer3 is missing 1560 committed blocks of mychannel and has not caught up for 5 minutes."
  - name: "a distant member that keeps pace"
    interval: 15s
    input_series:
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer1",ledger="ab12"}'
        values: "1x60"
      - series: 'cairn_channel_health{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x60"
      - series: 'cairn_raft_follower_lag_blocks{job="cairn",channel="mychannel",instance="orderer1",peer="orderer3"}'
        values: "125x60"
    alert_rule_test:
      - eval_time: 10m
        alertname: CairnFollowerLags
  - name: "releases that are too far apart"
    interval: 15s
    input_series:
      - series: 'cairn_raft_unread_peer_version{job="cairn",channel="mychannel",instance="orderer1",peer="orderer3"}'
        values: "7x20"
      - series: 'cairn_raft_unread_peer_version{job="cairn",channel="another",instance="orderer1",peer="orderer3"}'
        values: "7x20"
    alert_rule_test:
      - eval_time: 30s
        alertname: CairnReleasesApart
      - eval_time: 3m
        alertname: CairnReleasesApart
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              peer: orderer3
              severity: warning
            exp_annotations:
              summary: "orderer1 cannot decode messages from orderer3"
              runbook_url: docs/operations/alerts.md#cairnreleasesapart
              description: "orderer3 uses frame version 7, which orderer1 does not support. Their releases are too far apart to run in one cluster."
  - name: "transactions wait and nothing is committed"
    interval: 15s
    input_series:
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer1",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer2",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer3",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x40"
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x40"
      - series: 'cairn_submit_queue_transactions{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "7x40"
      - series: 'cairn_submit_queue_transactions{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x40"
      - series: 'cairn_submit_queue_transactions{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x40"
      - series: 'cairn_raft_blocks_in_flight{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "5x40"
      - series: 'cairn_raft_blocks_in_flight{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x40"
      - series: 'cairn_raft_blocks_in_flight{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x40"
      - series: 'cairn_raft_commit_index{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1+1x8 9x32"
      - series: 'cairn_raft_commit_index{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1+1x8 9x32"
      - series: 'cairn_raft_commit_index{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1+1x8 9x32"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnSubmissionsStuck
      - eval_time: 5m
        alertname: CairnSubmissionsStuck
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              ledger: ab12
              severity: critical
            exp_annotations:
              summary: "Submissions to mychannel are stuck"
              runbook_url: docs/operations/alerts.md#cairnsubmissionsstuck
              description: "Transactions are queued in mychannel, but no block has been committed for a minute."
  - name: "the queue of the leader is full"
    interval: 15s
    input_series:
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer1",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_submit_refused_total{job="cairn",channel="mychannel",instance="orderer1",code="OVERLOADED"}'
        values: "0+300x60"
    alert_rule_test:
      - eval_time: 8m
        alertname: CairnOverloaded
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              ledger: ab12
              severity: warning
            exp_annotations:
              summary: "mychannel is overloaded"
              runbook_url: docs/operations/alerts.md#cairnoverloaded
              description: "The leader of mychannel is rejecting 20 transactions per second with OVERLOADED."
  - name: "one block that did not verify is enough"
    interval: 15s
    input_series:
      - series: 'cairn_ledger_verify_failures_total{job="cairn",channel="mychannel",instance="orderer1",reason="SIGNATURE"}'
        values: "0x8 1x60"
    alert_rule_test:
      - eval_time: 1m
        alertname: CairnBlocksRefused
      - eval_time: 3m
        alertname: CairnBlocksRefused
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              channel: mychannel
              reason: SIGNATURE
              severity: critical
            exp_annotations:
              summary: "orderer1 is rejecting blocks of mychannel"
              runbook_url: docs/operations/alerts.md#cairnblocksrefused
              description: "orderer1 received blocks of mychannel that failed verification: SIGNATURE."
  - name: "voters that have signed contradictory blocks"
    interval: 15s
    input_series:
      - series: 'cairn_ledger_evidence_total{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x8 2x60"
    alert_rule_test:
      - eval_time: 1m
        alertname: CairnContradiction
      - eval_time: 3m
        alertname: CairnContradiction
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              channel: mychannel
              severity: critical
            exp_annotations:
              summary: "Voters of mychannel contradict each other"
              runbook_url: docs/operations/alerts.md#cairncontradiction
              description: "orderer1 has evidence that voters of mychannel have signed contradictory blocks."
  - name: "a channel whose voters do not sign"
    interval: 15s
    input_series:
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer1",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer2",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_channel_info{job="cairn",channel="audit",instance="orderer1",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_channel_info{job="cairn",channel="audit",instance="orderer2",ledger="ab12"}'
        values: "1x240"
      - series: 'cairn_ledger_uncertified_seconds{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x8 0+15x20"
      - series: 'cairn_ledger_uncertified_seconds{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x8 10+15x20"
      # This orderer receives no signatures.
      - series: 'cairn_ledger_uncertified_seconds{job="cairn",channel="audit",instance="orderer1"}'
        values: "0x28"
      - series: 'cairn_ledger_uncertified_seconds{job="cairn",channel="audit",instance="orderer2"}'
        values: "600x28"
    alert_rule_test:
      - eval_time: 4m
        alertname: CairnNotCertified
      - eval_time: 5m
        alertname: CairnNotCertified
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              ledger: ab12
              severity: warning
            exp_annotations:
              summary: "mychannel is not certified"
              runbook_url: docs/operations/alerts.md#cairnnotcertified
              description: "mychannel is committing blocks, but no checkpoint has been certified for 2m 45s. New transactions cannot be proved, and membership changes cannot complete."
  - name: "a channel that has failed on one orderer"
    interval: 15s
    input_series:
      - series: 'cairn_channel_status{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x8 3x20"
      - series: 'cairn_channel_status{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "1x20"
    alert_rule_test:
      - eval_time: 3m
        alertname: CairnChannelFailed
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              channel: mychannel
              severity: critical
            exp_annotations:
              summary: "mychannel has failed on orderer1"
              runbook_url: docs/operations/alerts.md#cairnchannelfailed
              description: "orderer1 has stopped mychannel because of an invariant violation or damaged data. It no longer votes or acknowledges blocks in this channel."
  - name: "a fork"
    interval: 15s
    input_series:
      - series: 'cairn_channel_forked{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x8 1x20"
      - series: 'cairn_channel_forked{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x20"
      - series: 'cairn_channel_status{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x8 3x20"
      - series: 'cairn_channel_forked{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "0x8 1x20"
      - series: 'cairn_channel_abandoned_blocks{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "_x9 1234567x20"
    alert_rule_test:
      - eval_time: 3m
        alertname: CairnChannelFailed
      - eval_time: 3m
        alertname: CairnChannelForked
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              channel: mychannel
              severity: critical
            exp_annotations:
              summary: "mychannel has forked on orderer1"
              runbook_url: docs/operations/alerts.md#cairnchannelforked
              description: 'mychannel continued with another history, and has stopped on orderer1. Once the channel has a leader, run "cairn member add orderer1 -c mychannel", which keeps the abandoned blocks.'
          - exp_labels:
              job: cairn
              instance: orderer3
              channel: mychannel
              severity: critical
            exp_annotations:
              summary: "mychannel has forked on orderer3"
              runbook_url: docs/operations/alerts.md#cairnchannelforked
              description: 'mychannel continued with another history, and has stopped on orderer3. Abandoned blocks: 1234567. Once the channel has a leader, run "cairn member add orderer3 -c mychannel", which keeps the abandoned blocks.'
  - name: "a damaged record on one disk"
    interval: 15s
    input_series:
      - series: 'cairn_store_damaged_records{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x8 2x20"
      - series: 'cairn_store_damaged_records{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "0x20"
    alert_rule_test:
      - eval_time: 3m
        alertname: CairnDataDamaged
      - eval_time: 5m
        alertname: CairnDataDamaged
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              channel: mychannel
              severity: critical
            exp_annotations:
              summary: "Data of mychannel is damaged on orderer1"
              runbook_url: docs/operations/alerts.md#cairndatadamaged
              description: "2 records of mychannel on orderer1 fail their checksums and have not been repaired. Other orderers serve them."
  - name: "a scrub that has taken four days, and one that is on schedule"
    interval: 1m
    input_series:
      - series: 'cairn_store_scrub_age_seconds{job="cairn",instance="orderer1"}'
        values: "345600x20 0x10"
      - series: 'cairn_store_scrub_age_seconds{job="cairn",instance="orderer2"}'
        values: "86400+60x30"
    alert_rule_test:
      - eval_time: 5m
        alertname: CairnScrubOverdue
      - eval_time: 15m
        alertname: CairnScrubOverdue
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "The scrub is overdue on orderer1"
              runbook_url: docs/operations/alerts.md#cairnscruboverdue
              description: "orderer1 has not completed a check of its stored records for 4d 0h 0m 0s. Damage on its disk can go unnoticed."
      - eval_time: 25m
        alertname: CairnScrubOverdue
  - name: "a clock that is off while nothing is ordered, and blocks dated ahead"
    interval: 15s
    input_series:
      - series: 'cairn_ledger_clock_offset_seconds{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "-11x60"
      - series: 'cairn_ledger_clock_offset_seconds{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "9x60"
      - series: 'cairn_ledger_time_ahead_seconds{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "86400x60"
    alert_rule_test:
      - eval_time: 9m
        alertname: CairnClocksApart
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "orderer1 reports clock skew of more than 10 s"
              runbook_url: docs/operations/alerts.md#cairnclocksapart
              description: "The clock of orderer1 or the latest block's timestamp is more than 10 s from the voters' median time, or received blocks are more than 10 s from the local clock. Ordering continues, but a clock is or was wrong."
          - exp_labels:
              job: cairn
              instance: orderer3
              severity: warning
            exp_annotations:
              summary: "orderer3 reports clock skew of more than 10 s"
              runbook_url: docs/operations/alerts.md#cairnclocksapart
              description: "The clock of orderer3 or the latest block's timestamp is more than 10 s from the voters' median time, or received blocks are more than 10 s from the local clock. Ordering continues, but a clock is or was wrong."
  - name: "a clock that is wrong"
    interval: 15s
    input_series:
      - series: 'cairn_ledger_clock_skewed_total{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0+5x60"
    alert_rule_test:
      - eval_time: 9m
        alertname: CairnClocksApart
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "orderer1 reports clock skew of more than 10 s"
              runbook_url: docs/operations/alerts.md#cairnclocksapart
              description: "The clock of orderer1 or the latest block's timestamp is more than 10 s from the voters' median time, or received blocks are more than 10 s from the local clock. Ordering continues, but a clock is or was wrong."
  - name: "an orderer that does not answer"
    interval: 15s
    input_series:
      - series: 'up{job="cairn",instance="orderer1"}'
        values: "1x8 0x20"
      - series: 'up{job="cairn",instance="orderer2"}'
        values: "1x28"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnOrdererDown
      - eval_time: 4m
        alertname: CairnOrdererDown
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "orderer1 is unreachable"
              runbook_url: docs/operations/alerts.md#cairnordererdown
              description: "Prometheus has been unable to scrape orderer1 for one minute."
  - name: "one orderer keeps crashing, and another is upgraded and rolled back"
    interval: 15s
    input_series:
      - series: 'process_start_time_seconds{job="cairn",instance="orderer1"}'
        values: "1 stale 20 stale 50 stale 80 stale"
      - series: 'cairn_build_info{job="cairn",instance="orderer1",version="0.11.0"}'
        values: "1 stale 1 stale 1 stale 1 stale"
      - series: 'process_start_time_seconds{job="cairn",instance="orderer2"}'
        values: "1 stale 20 stale 50x4"
      - series: 'cairn_build_info{job="cairn",instance="orderer2",version="0.11.0"}'
        values: "1x8"
      - series: 'process_start_time_seconds{job="cairn",instance="another-service"}'
        values: "1+15x8"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnOrdererRestarting
        exp_alerts:
          - exp_labels: { job: cairn, instance: orderer1, severity: warning }
            exp_annotations:
              summary: "orderer1 keeps restarting"
              runbook_url: docs/operations/alerts.md#cairnordererrestarting
              description: "orderer1 has restarted 3 times in 15 minutes. Its channels lose a member each time."
  - name: "a cairn postgres that does not answer, in a job of any name"
    interval: 15s
    input_series:
      - series: 'up{job="ledger",instance="bridge"}'
        values: "1x8 0x20"
      - series: 'cairn_postgres_working{job="ledger",instance="bridge",channel="mychannel"}'
        values: "1x8 stale"
    alert_rule_test:
      - eval_time: 4m
        alertname: CairnOrdererDown
        exp_alerts:
          - exp_labels:
              job: ledger
              instance: bridge
              severity: warning
            exp_annotations:
              summary: "bridge is unreachable"
              runbook_url: docs/operations/alerts.md#cairnordererdown
              description: "Prometheus has been unable to scrape bridge for one minute."
  - name: "an orderer without NATS"
    interval: 15s
    input_series:
      - series: 'cairn_transport_connected{job="cairn",instance="orderer1"}'
        values: "1x8 0x20"
      - series: 'cairn_transport_connected{job="cairn",instance="orderer2"}'
        values: "1x28"
    alert_rule_test:
      - eval_time: 4m
        alertname: CairnNatsDisconnected
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: critical
            exp_annotations:
              summary: "orderer1 is not connected to NATS"
              runbook_url: docs/operations/alerts.md#cairnnatsdisconnected
              description: "orderer1 is running but disconnected: it neither votes nor serves requests until NATS is back."
  - name: "one peer stays silent, and another returns after a restart"
    interval: 15s
    input_series:
      - series: 'cairn_transport_peer_silent_seconds{job="cairn",instance="orderer1",peer="orderer2"}'
        values: "0+15x8 1x20"
      - series: 'cairn_transport_peer_silent_seconds{job="cairn",instance="orderer1",peer="orderer3"}'
        values: "0+15x28"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnPeerSilent
      - eval_time: 4m
        alertname: CairnPeerSilent
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              peer: orderer3
              severity: warning
            exp_annotations:
              summary: "orderer1 receives nothing from orderer3"
              runbook_url: docs/operations/alerts.md#cairnpeersilent
              description: "orderer3 has been silent for 4m 0s. If it is running, the route between the NATS servers of the two orderers is down."
  - name: "one owner joins promptly, and another does not"
    interval: 15s
    input_series:
      - series: 'cairn_channel_awaiting_consent{job="cairn",instance="orderer1"}'
        values: "1x10"
      - series: 'cairn_channel_awaiting_consent{job="cairn",instance="orderer2"}'
        values: "1 1 0x8"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnAwaitingConsent
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "orderer1 is waiting for its owner's consent"
              runbook_url: docs/operations/alerts.md#cairnawaitingconsent
              description: "orderer1 is invited to a channel, but receives no blocks until its owner joins it."
  - name: "one emptied orderer stays empty, another is catching up, and a third has its copy"
    interval: 15s
    input_series:
      - series: 'cairn_channel_problem{job="cairn",channel="mychannel",instance="orderer1",code="DATA_LOST",severity="error",member="orderer1"}'
        values: "1x12"
      - series: 'cairn_channel_health{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "2x12"
      - series: 'cairn_channel_problem{job="cairn",channel="mychannel",instance="orderer2",code="DATA_LOST",severity="error",member="orderer2"}'
        values: "1x3 stale"
      - series: 'cairn_channel_status{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "_x4 2x8"
      - series: 'cairn_channel_problem{job="cairn",channel="mychannel",instance="orderer3",code="DATA_LOST",severity="error",member="orderer1"}'
        values: "1x12"
      - series: 'cairn_channel_status{job="cairn",channel="mychannel",instance="orderer3"}'
        values: "1x12"
    alert_rule_test:
      - eval_time: 1m30s
        alertname: CairnChannelMissing
      - eval_time: 3m
        alertname: CairnChannelUnavailable
      - eval_time: 3m
        alertname: CairnChannelMissing
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "orderer1 has no copy of mychannel"
              runbook_url: docs/operations/alerts.md#cairnchannelmissing
              description: "orderer1 is configured to hold mychannel, but no leader has sent it the channel for two minutes. It cannot tell whether the channel is available."
  - name: "a rolling restart of NATS, and then a frozen server"
    interval: 15s
    input_series:
      - series: 'cairn_transport_reachable_servers{job="cairn",instance="orderer1"}'
        values: "3x3 2x8 3x6 2x20"
    alert_rule_test:
      - eval_time: 3m
        alertname: CairnNatsServerMissing
      - eval_time: 9m
        alertname: CairnNatsServerMissing
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "The NATS server of orderer1 has lost another server"
              runbook_url: docs/operations/alerts.md#cairnnatsservermissing
              description: "The NATS server that orderer1 uses reaches fewer servers than it did within the last day (2, including itself). A server is down or frozen, or a route is broken."
  - name: "one orderer leaves its NATS server for a restart, and another cannot return"
    interval: 15s
    input_series:
      - series: 'cairn_transport_on_fallback_server{job="cairn",instance="orderer1"}'
        values: "0 1x8 0x20"
      - series: 'cairn_transport_on_fallback_server{job="cairn",instance="orderer2"}'
        values: "0 1x29"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnOnFallbackServer
      - eval_time: 5m
        alertname: CairnOnFallbackServer
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer2
              severity: warning
            exp_annotations:
              summary: "orderer2 cannot return to its NATS server"
              runbook_url: docs/operations/alerts.md#cairnonfallbackserver
              description: "orderer2 is using another NATS server, because its preferred server is down, frozen or missing a route."
  - name: "messages are dropped"
    interval: 15s
    input_series:
      - series: 'cairn_transport_dropped_total{job="cairn",instance="orderer1",reason="notMember"}'
        values: "0+60x60"
    alert_rule_test:
      - eval_time: 9m
        alertname: CairnMessagesDropped
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              reason: notMember
              severity: warning
            exp_annotations:
              summary: "orderer1 is dropping messages: notMember"
              runbook_url: docs/operations/alerts.md#cairnmessagesdropped
              description: "orderer1 is dropping 4 messages per second: notMember."
  - name: "members that are missing after a recovery raise both member alerts"
    interval: 15s
    input_series:
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x12"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x12"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x12"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x12"
      - series: 'cairn_channel_problem{job="cairn",channel="mychannel",instance="orderer1",code="MEMBER_DOWN",severity="warning",member="orderer2"}'
        values: "1x12"
      - series: 'cairn_channel_problem{job="cairn",channel="mychannel",instance="orderer1",code="MEMBER_APART",severity="warning",member="orderer3"}'
        values: "1x12"
      - series: 'cairn_channel_health_cause{job="cairn",channel="mychannel",instance="orderer1",code="MEMBER_DOWN"}'
        values: "1x12"
    promql_expr_test:
      - eval_time: 2m
        expr: count(ALERTS{alertstate="firing",alertname=~"CairnMembersDown|CairnOneFailureFromStopping"})
        exp_samples: [{ labels: "{}", value: 2 }]
  - name: "a missing learner raises no member alert"
    interval: 15s
    input_series:
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x12"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x12"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x12"
      - series: 'cairn_raft_active_nodes{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x12"
      - series: 'cairn_channel_problem{job="cairn",channel="mychannel",instance="orderer1",code="MEMBER_DOWN",severity="warning",member="orderer2"}'
        values: "1x12"
    promql_expr_test:
      - eval_time: 2m
        expr: count(ALERTS{alertstate="firing",alertname=~"CairnMembersDown|CairnOneFailureFromStopping"})
        exp_samples: []
  - name: "a thousand forged messages within a minute"
    interval: 15s
    input_series:
      - series: 'cairn_transport_dropped_total{job="cairn",instance="orderer1",reason="badCode"}'
        values: "0x8 250+250x2 750x60"
      - series: 'cairn_transport_dropped_total{job="cairn",instance="orderer1",reason="repeated"}'
        values: "0x8 250x62"
      - series: 'cairn_transport_dropped_total{job="cairn",instance="orderer2",reason="badCode"}'
        values: "0x8 60x62"
    alert_rule_test:
      - eval_time: 9m
        alertname: CairnForgedMessages
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "orderer1 is receiving forged messages"
              runbook_url: docs/operations/alerts.md#cairnforgedmessages
              description: "In the last ten minutes, orderer1 rejected 1k messages that claimed to come from an orderer but failed authentication."
  - name: "two short bursts, three minutes apart, do not last five minutes"
    interval: 10s
    input_series:
      - series: 'cairn_submit_refused_total{job="cairn",instance="orderer1",channel="mychannel",code="OVERLOADED"}'
        values: "0x6 1000 1000x17 2000 2000x40"
      - series: 'cairn_ledger_clock_skewed_total{job="cairn",instance="orderer1",channel="mychannel"}'
        values: "0x6 1000 1000x17 2000 2000x40"
      - series: 'cairn_transport_dropped_total{job="cairn",instance="orderer1",reason="outboundFull"}'
        values: "0x6 100000 100000x17 200000 200000x40"
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 6m30s
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 7m
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 8m
  - name: "an upgrade of five orderers, whose leaders hand over one after the other"
    interval: 15s
    input_series:
      - series: 'cairn_raft_is_leader{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "1x60"
      - series: 'cairn_raft_leader_since_timestamp_seconds{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "100x7 220x7 340x7 460x7 580x7 700x20"
      - series: 'cairn_raft_handovers_total{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x7 1x7 2x7 3x7 4x7 5x20"
    alert_rule_test:
      - eval_time: 14m
        alertname: CairnManyLeaderChanges
  - name: "a certificate that expires in five days, and a reserve that is larger than the free space"
    interval: 1m
    input_series:
      - series: 'cairn_transport_certificate_expire_timestamp_seconds{job="cairn",instance="orderer1",certificate="server"}'
        values: "432000x10"
      - series: 'cairn_store_disk_free_bytes{job="cairn",instance="orderer1"}'
        values: "1073741824x10"
      - series: 'cairn_store_disk_room_bytes{job="cairn",instance="orderer1"}'
        values: "0x10"
    alert_rule_test:
      - eval_time: 0m
        alertname: CairnCertificateExpires
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              certificate: server
              severity: warning
            exp_annotations:
              summary: "The server certificate between orderer1 and NATS expires in 5d 0h 0m 0s"
              runbook_url: docs/operations/alerts.md#cairncertificateexpires
              description: "After the certificate expires, orderer1 keeps its NATS connection but cannot open a new one. The next restart of the orderer or NATS disconnects it from all channels."
      - eval_time: 2m
        alertname: CairnDiskAlmostFull
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: critical
            exp_annotations:
              summary: "The disk of orderer1 is almost full"
              runbook_url: docs/operations/alerts.md#cairndiskalmostfull
              description: "1GiB are free. Below limits.diskReserveBytes (64 MiB by default), the orderer gives up leadership. Below half of that, it stops participating until space is freed."
  - name: "a data file near its size limit"
    interval: 1m
    input_series:
      - series: 'cairn_store_disk_bytes{job="cairn",instance="orderer1"}'
        values: "700x19 900x20"
      - series: 'cairn_store_file_limit_bytes{job="cairn",instance="orderer1"}'
        values: "1000x40"
    alert_rule_test:
      - eval_time: 19m
        alertname: CairnDataFileNearLimit
      - eval_time: 35m
        alertname: CairnDataFileNearLimit
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "The data file of orderer1 is approaching its size limit"
              runbook_url: docs/operations/alerts.md#cairndatafilenearlimit
              description: "The data file has reached 90% of the size that its memory map or file system allows. At the limit the orderer stops writing, even if the disk has free space."
  - name: "an event loop that comes late"
    interval: 15s
    input_series:
      - series: 'nodejs_eventloop_lag_p99_seconds{job="cairn",instance="orderer1"}'
        values: "0.5x60"
      - series: 'cairn_build_info{job="cairn",instance="orderer1",version="0.1.0"}'
        values: "1x60"
    alert_rule_test:
      - eval_time: 4m
        alertname: CairnEventLoopLag
      - eval_time: 6m
        alertname: CairnEventLoopLag
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "The event loop of orderer1 is lagging"
              runbook_url: docs/operations/alerts.md#cairneventlooplag
              description: "The 99th percentile event loop delay on orderer1 is 500ms. Late heartbeats cause elections."
  - name: "credentials that end in ten days, and some that have ended"
    interval: 15s
    input_series:
      - series: 'cairn_transport_credentials_expire_timestamp_seconds{job="cairn",instance="orderer2"}'
        values: "30x10"
      - series: 'cairn_transport_credentials_expire_timestamp_seconds{job="cairn",instance="orderer1"}'
        values: "864060x10"
    alert_rule_test:
      - eval_time: 1m
        alertname: CairnCredentialsExpire
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "The NATS credentials of orderer1 expire in 10d 0h 0m 0s"
              runbook_url: docs/operations/alerts.md#cairncredentialsexpire
              description: "When the credentials expire, NATS disconnects orderer1 and rejects its login."
          - exp_labels:
              job: cairn
              instance: orderer2
              severity: warning
            exp_annotations:
              summary: "The NATS credentials of orderer2 have expired"
              runbook_url: docs/operations/alerts.md#cairncredentialsexpire
              description: "When the credentials expire, NATS disconnects orderer2 and rejects its login."
  - name: "a disk that takes its time"
    interval: 15s
    input_series:
      - series: 'cairn_store_persist_seconds_bucket{job="cairn",instance="orderer1",le="0.5"}'
        values: "0x100"
      - series: 'cairn_store_persist_seconds_bucket{job="cairn",instance="orderer1",le="1"}'
        values: "0+10x100"
      - series: 'cairn_store_persist_seconds_bucket{job="cairn",instance="orderer1",le="+Inf"}'
        values: "0+10x100"
    alert_rule_test:
      - eval_time: 8m
        alertname: CairnSlowDisk
      - eval_time: 18m
        alertname: CairnSlowDisk
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "The disk of orderer1 is slow"
              runbook_url: docs/operations/alerts.md#cairnslowdisk
              description: "The 99th percentile duration of disk transactions on orderer1 is 995ms. Every commit waits for the disk."
  - name: "a disk that will be full in half a day"
    interval: 15s
    input_series:
      - series: 'cairn_store_disk_free_bytes{job="cairn",instance="orderer1"}'
        values: "100000000000-35000000x400"
      - series: 'cairn_store_disk_bytes{job="cairn",instance="orderer1"}'
        values: "1000000000+35000000x400"
    alert_rule_test:
      - eval_time: 1h5m
        alertname: CairnDiskFilling
      - eval_time: 1h15m
        alertname: CairnDiskFilling
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "The disk of orderer1 is filling up"
              runbook_url: docs/operations/alerts.md#cairndiskfilling
              description: "The disk of orderer1 will be full within 14 days at last week's growth rate, or within one day at the rate of the last 6 hours."
  - name: "a disk that lasts twelve days, and one that lasts twenty"
    interval: 15s
    input_series:
      - series: 'cairn_store_disk_left_days{job="cairn",instance="orderer1"}'
        values: "12x100"
      - series: 'cairn_store_disk_left_days{job="cairn",instance="orderer2"}'
        values: "20x100"
    alert_rule_test:
      - eval_time: 20m
        alertname: CairnDiskFilling
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: warning
            exp_annotations:
              summary: "The disk of orderer1 is filling up"
              runbook_url: docs/operations/alerts.md#cairndiskfilling
              description: "The disk of orderer1 will be full within 14 days at last week's growth rate, or within one day at the rate of the last 6 hours."
  - name: "a disk that is almost full"
    interval: 15s
    input_series:
      - series: 'cairn_store_disk_free_bytes{job="cairn",instance="orderer1"}'
        values: "268435456x100"
      - series: 'cairn_store_disk_bytes{job="cairn",instance="orderer1"}'
        values: "1000000x100"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnDiskAlmostFull
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: orderer1
              severity: critical
            exp_annotations:
              summary: "The disk of orderer1 is almost full"
              runbook_url: docs/operations/alerts.md#cairndiskalmostfull
              description: "256MiB are free. Below limits.diskReserveBytes (64 MiB by default), the orderer gives up leadership. Below half of that, it stops participating until space is freed."
  - name: "an archive that has lost a file, and one that could not be read since the morning"
    interval: 5m
    input_series:
      - series: 'cairn_archive_faulty{job="cairn",channel="mychannel",instance="orderer1",file="https://archive.example.com/cairn/ab/blocks/012"}'
        values: "_x4 1x6 _x100"
      - series: 'cairn_archive_staying_seconds{job="cairn",channel="mychannel",instance="orderer1",cause="its certificate is not trusted"}'
        values: "0x12 0+300x100"
    alert_rule_test:
      - eval_time: 15m
        alertname: CairnArchiveFaulty
      - eval_time: 30m
        alertname: CairnArchiveFaulty
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              instance: orderer1
              file: https://archive.example.com/cairn/ab/blocks/012
              severity: critical
            exp_annotations:
              summary: "An archive has lost blocks of mychannel"
              runbook_url: docs/operations/alerts.md#cairnarchivefaulty
              description: "https://archive.example.com/cairn/ab/blocks/012 is missing a block that orderer1 requested, or contains different bytes. orderer1 will not prune mychannel until the archive is repaired."
      - eval_time: 1h10m
        alertname: CairnArchiveFaulty
      - eval_time: 6h
        alertname: CairnOldBlocksStay
      - eval_time: 7h10m
        alertname: CairnOldBlocksStay
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              instance: orderer1
              cause: its certificate is not trusted
              severity: warning
            exp_annotations:
              summary: "Pruning of mychannel is blocked on orderer1"
              runbook_url: docs/operations/alerts.md#cairnoldblocksstay
              description: "Pruning has been blocked for 6h 5m 0s: its certificate is not trusted. Run cairn status for details."
  - name: "tables without a command, then with rows that wait, and others that miss blocks"
    interval: 15s
    input_series:
      - series: 'cairn_postgres_working{job="cairn",channel="mychannel",instance="shop"}'
        values: "0x10 1x30"
      - series: 'cairn_postgres_waiting_seconds{job="cairn",channel="mychannel",instance="shop"}'
        values: "_x10 61+15x30"
      - series: 'cairn_postgres_working{job="cairn",channel="mychannel",instance="reports"}'
        values: "1x40"
      - series: 'cairn_postgres_lag_blocks{job="cairn",channel="mychannel",instance="reports"}'
        values: "65x40"
      - series: 'cairn_postgres_lag_blocks{job="cairn",channel="mychannel",instance="busy"}'
        values: "65x10 3x30"
    alert_rule_test:
      - eval_time: 4m
        alertname: CairnTablesBehind
      - eval_time: 6m
        alertname: CairnTablesBehind
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              instance: shop
              severity: warning
            exp_annotations:
              summary: "The PostgreSQL tables of mychannel are behind"
              runbook_url: docs/operations/alerts.md#cairntablesbehind
              description: 'For 5 minutes, shop has reported rows pending for over a minute, more than 64 blocks missing from the tables, or a problem that stops "cairn postgres".'
          - exp_labels:
              job: cairn
              channel: mychannel
              instance: reports
              severity: warning
            exp_annotations:
              summary: "The PostgreSQL tables of mychannel are behind"
              runbook_url: docs/operations/alerts.md#cairntablesbehind
              description: 'For 5 minutes, reports has reported rows pending for over a minute, more than 64 blocks missing from the tables, or a problem that stops "cairn postgres".'
  - name: "gateways and Fabric adapters that wait, unless only briefly"
    interval: 15s
    input_series:
      - series: 'cairn_http_nats_connected{job="cairn",instance="revoked"}'
        values: "0x30"
      - series: 'cairn_http_waiting_channels{job="cairn",instance="revoked"}'
        values: "0x30"
      - series: 'cairn_http_nats_connected{job="cairn",instance="leaderless"}'
        values: "1x30"
      - series: 'cairn_http_waiting_channels{job="cairn",instance="leaderless"}'
        values: "2x30"
      - series: 'cairn_http_nats_connected{job="cairn",instance="brief"}'
        values: "1x9 0x2 1x18"
      - series: 'cairn_http_waiting_channels{job="cairn",instance="brief"}'
        values: "0x30"
      - series: 'cairn_http_nats_connected{job="cairn",instance="orderer1"}'
        values: "0x30"
      - series: 'front_channel_is_working{job="cairn",instance="adapter1",channel="trial"}'
        values: "0x30"
      - series: 'front_channel_is_working{job="cairn",instance="adapter2",channel="trial"}'
        values: "0x4 1x25"
    alert_rule_test:
      - eval_time: 1m
        alertname: CairnGatewayWaiting
      - eval_time: 3m
        alertname: CairnGatewayWaiting
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: revoked
              severity: warning
            exp_annotations:
              summary: "The gateway revoked cannot submit transactions"
              runbook_url: docs/operations/alerts.md#cairngatewaywaiting
              description: "For 2 minutes, revoked has been unable to reach NATS, or the leader of a requested channel."
          - exp_labels:
              job: cairn
              instance: leaderless
              severity: warning
            exp_annotations:
              summary: "The gateway leaderless cannot submit transactions"
              runbook_url: docs/operations/alerts.md#cairngatewaywaiting
              description: "For 2 minutes, leaderless has been unable to reach NATS, or the leader of a requested channel."
      - eval_time: 4m
        alertname: CairnFabricAdapterWaiting
      - eval_time: 6m
        alertname: CairnFabricAdapterWaiting
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: adapter1
              channel: trial
              severity: warning
            exp_annotations:
              summary: "The Fabric adapter adapter1 cannot order transactions in trial"
              runbook_url: docs/operations/alerts.md#cairnfabricadapterwaiting
              description: "For 5 minutes, adapter1 has been unable to order transactions or deliver new blocks of trial."
  - name: "two refused rows"
    interval: 15s
    input_series:
      - series: 'cairn_postgres_refused_rows{job="cairn",channel="mychannel",instance="shop"}'
        values: "0x8 2x20"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnRowsRefused
      - eval_time: 4m
        alertname: CairnRowsRefused
        exp_alerts:
          - exp_labels:
              job: cairn
              channel: mychannel
              instance: shop
              severity: warning
            exp_annotations:
              summary: "mychannel has rejected outbox rows: 2"
              runbook_url: docs/operations/alerts.md#cairnrowsrefused
              description: "shop has marked 2 outbox rows as rejected. Their database transactions committed, but the rows will never be in the ledger."
  - name: "each orderer and channel has the ledger that the channel is there, if the orderer names it"
    interval: 15s
    input_series:
      - series: 'cairn_channel_info{job="cairn",channel="mychannel",instance="orderer1",ledger="15a8"}'
        values: "1x4"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x4"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer2"}'
        values: "3x4"
    promql_expr_test:
      - eval_time: 1m
        expr: cairn:member
        exp_samples:
          - labels: 'cairn:member{job="cairn", channel="mychannel", instance="orderer1", ledger="15a8"}'
            value: 1
          - labels: 'cairn:member{job="cairn", channel="mychannel", instance="orderer2"}'
            value: 1
  - name: "a certificate of a Fabric adapter expires within two weeks"
    interval: 1m
    input_series:
      - series: 'front_certificate_expire_timestamp_seconds{job="cairn",instance="adapter1",certificate="tls"}'
        values: "432000x2"
      - series: 'front_certificate_expire_timestamp_seconds{job="cairn",instance="adapter1",certificate="signing"}'
        values: "1296000x2"
    alert_rule_test:
      - eval_time: 0m
        alertname: CairnFabricCertificateExpires
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: adapter1
              certificate: tls
              severity: warning
            exp_annotations:
              summary: "The tls certificate of the Fabric adapter adapter1 expires in 5d 0h 0m 0s"
              runbook_url: docs/operations/alerts.md#cairnfabriccertificateexpires
              description: "Renew the certificate and restart adapter1. Peers cannot connect to an adapter whose TLS certificate has expired."
  - name: the REST API has an expiring certificate, a failing issuer and a full log disk
    interval: 1m
    input_series:
      - series: 'cairn_http_certificate_expire_timestamp_seconds{job="cairn",instance="gateway1"}'
        values: "432000x20"
      - series: 'cairn_http_certificate_expire_timestamp_seconds{job="cairn",instance="healthy"}'
        values: "7776000x20"
      - series: 'cairn_http_failing_issuers{job="cairn",instance="gateway1"}'
        values: "1x20"
      - series: 'cairn_http_failing_issuers{job="cairn",instance="healthy"}'
        values: "0x20"
      - series: 'cairn_http_access_log_dropped_total{job="cairn",instance="gateway1"}'
        values: "0+5x20"
      - series: 'cairn_http_access_log_dropped_total{job="cairn",instance="healthy"}'
        values: "0x20"
    alert_rule_test:
      - eval_time: 0m
        alertname: CairnHttpsCertificateExpires
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: gateway1
              severity: warning
            exp_annotations:
              summary: "The HTTPS certificate of gateway1 expires in 5d 0h 0m 0s"
              runbook_url: docs/operations/alerts.md#cairnhttpscertificateexpires
              description: "After the certificate expires, browsers and applications cannot connect to the REST API of gateway1."
      - eval_time: 11m
        alertname: CairnKeyRefreshFailing
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: gateway1
              severity: warning
            exp_annotations:
              summary: "gateway1 cannot refresh the keys of an identity provider"
              runbook_url: docs/operations/alerts.md#cairnkeyrefreshfailing
              description: "gateway1 keeps the last keys for 24 hours, and cannot verify tokens that are signed with a new key."
      - eval_time: 3m
        alertname: CairnAccessLogDropping
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: gateway1
              severity: warning
            exp_annotations:
              summary: "gateway1 is dropping lines of its access log"
              runbook_url: docs/operations/alerts.md#cairnaccesslogdropping
              description: "gateway1 still serves requests, but its access log is incomplete."
  - name: a token file stays unusable on one gateway, and is being copied on another
    interval: 1m
    input_series:
      - series: 'cairn_http_auth_unavailable{job="cairn",instance="gateway1"}'
        values: "1x5"
      - series: 'cairn_http_auth_unavailable{job="cairn",instance="copying"}'
        values: "0 0 1 0 0 0"
    alert_rule_test:
      - eval_time: 2m
        alertname: CairnRestApiClosed
        exp_alerts:
          - exp_labels:
              job: cairn
              instance: gateway1
              severity: critical
            exp_annotations:
              summary: "The REST API of gateway1 rejects every request"
              runbook_url: docs/operations/alerts.md#cairnrestapiclosed
              description: "gateway1 cannot use its users file or access file, and answers with 503. Ordering is not affected."
  - name: a lost quorum is an outage, but a frozen channel and an election are not
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x8"
      - series: 'cairn_channel_health{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x8"
      - series: 'cairn_channel_health_cause{job="cairn",channel="mychannel",instance="orderer1",code="NO_QUORUM"}'
        values: "1x8"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="frozen",instance="orderer1"}'
        values: "3x8"
      - series: 'cairn_channel_health{job="cairn",channel="frozen",instance="orderer1"}'
        values: "3x8"
      - series: 'cairn_channel_health_cause{job="cairn",channel="frozen",instance="orderer1",code="FROZEN"}'
        values: "1x8"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="electing",instance="orderer1"}'
        values: "3x8"
      - series: 'cairn_channel_health{job="cairn",channel="electing",instance="orderer1"}'
        values: "0 0 3 3 3 0"
      - series: 'cairn_channel_health_cause{job="cairn",channel="electing",instance="orderer1",code="NO_LEADER"}'
        values: "_ _ 1 1 1 stale"
    promql_expr_test:
      - expr: cairn:channel_unhealthy
        eval_time: 2m
        exp_samples:
          - labels: 'cairn:channel_unhealthy{job="cairn",channel="mychannel",instance="orderer1"}'
            value: 3
          - labels: 'cairn:channel_unhealthy{job="cairn",channel="frozen",instance="orderer1"}'
            value: 3
    alert_rule_test:
      - eval_time: 1m
        alertname: CairnChannelUnavailable
        exp_alerts:
          - exp_labels: { job: cairn, channel: mychannel, code: NO_QUORUM, severity: critical }
            exp_annotations:
              summary: "mychannel is unavailable: NO_QUORUM"
              runbook_url: docs/operations/alerts.md#cairnchannelunavailable
              description: "mychannel cannot commit transactions, or could not for half of the last two minutes. The channel dashboard lists the affected members and the next step."
  - name: a locked-out writer is a failure, but conflicts, a freeze, a burst and a minority are not
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "3x20"
      - series: 'cairn_ledger_transactions_total{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_ledger_duplicates_total{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="mychannel",instance="orderer1",code="VERSION_CONFLICT"}'
        values: "0x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="mychannel",instance="orderer1",code="NOT_SIGNED"}'
        values: "0+30x20"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="conflicts",instance="orderer1"}'
        values: "3x20"
      - series: 'cairn_ledger_transactions_total{job="cairn",channel="conflicts",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_ledger_duplicates_total{job="cairn",channel="conflicts",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="conflicts",instance="orderer1",code="VERSION_CONFLICT"}'
        values: "0+300x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="conflicts",instance="orderer1",code="BAD_ID"}'
        values: "0+30x20"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="frozen",instance="orderer1"}'
        values: "3x20"
      - series: 'cairn_ledger_transactions_total{job="cairn",channel="frozen",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_ledger_duplicates_total{job="cairn",channel="frozen",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="frozen",instance="orderer1",code="VERSION_CONFLICT"}'
        values: "0x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="frozen",instance="orderer1",code="FROZEN"}'
        values: "0+30x20"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="burst",instance="orderer1"}'
        values: "3x20"
      - series: 'cairn_ledger_transactions_total{job="cairn",channel="burst",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_ledger_duplicates_total{job="cairn",channel="burst",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="burst",instance="orderer1",code="VERSION_CONFLICT"}'
        values: "0x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="burst",instance="orderer1",code="OVERLOADED"}'
        values: "0 900x19"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="minority",instance="orderer1"}'
        values: "3x20"
      - series: 'cairn_ledger_transactions_total{job="cairn",channel="minority",instance="orderer1"}'
        values: "0+45x20"
      - series: 'cairn_ledger_duplicates_total{job="cairn",channel="minority",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="minority",instance="orderer1",code="VERSION_CONFLICT"}'
        values: "0x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="minority",instance="orderer1",code="THROTTLED"}'
        values: "0+30x20"
    alert_rule_test:
      - eval_time: 4m
        alertname: CairnSubmissionsFailing
        exp_alerts:
          - exp_labels: { job: cairn, channel: mychannel, severity: critical }
            exp_annotations:
              summary: "Most submissions to mychannel are failing"
              runbook_url: docs/operations/alerts.md#cairnsubmissionsfailing
              description: "mychannel answers 2 submissions per second with an error, not counting conflicts. The channel dashboard shows the error codes."
  - name: the latency and the failures are recorded for the overview
    interval: 15s
    input_series:
      - series: 'cairn_submit_seconds_bucket{job="cairn",channel="mychannel",instance="orderer1",le="1"}'
        values: "0+15x20"
      - series: 'cairn_submit_seconds_bucket{job="cairn",channel="mychannel",instance="orderer1",le="+Inf"}'
        values: "0+15x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="mychannel",instance="orderer1",code="THROTTLED"}'
        values: "0+30x20"
      - series: 'cairn_submit_refused_total{job="cairn",channel="mychannel",instance="orderer1",code="NOT_LEADER"}'
        values: "0+30x20"
    promql_expr_test:
      - expr: cairn:submit_seconds:p99_2m
        eval_time: 4m
        exp_samples:
          - labels: 'cairn:submit_seconds:p99_2m{job="cairn",channel="mychannel",instance="orderer1"}'
            value: 0.99
      # Prometheus 2 and 3 round the last bit of a rate differently.
      - expr: round(cairn:submit_failures:rate2m, 0.5)
        eval_time: 4m
        exp_samples:
          - labels: '{job="cairn",channel="mychannel",instance="orderer1"}'
            value: 2
  - name: a restored member reports a missing leader, unless it is catching up from one
    interval: 15s
    input_series:
      - series: 'cairn_raft_cluster_size{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_raft_leader_id{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_channel_health{job="cairn",channel="mychannel",instance="orderer1"}'
        values: "2x20"
      - series: 'cairn_channel_problem{job="cairn",channel="mychannel",instance="orderer1",code="NO_VOTE",member="orderer1",severity="warning"}'
        values: "1x20"
      - series: 'cairn_raft_cluster_size{job="cairn",channel="joining",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_raft_leader_id{job="cairn",channel="joining",instance="orderer1"}'
        values: "0x20"
      - series: 'cairn_channel_health{job="cairn",channel="joining",instance="orderer1"}'
        values: "1x20"
      - series: 'cairn_channel_problem{job="cairn",channel="joining",instance="orderer1",code="NO_VOTE",member="orderer1",severity="warning"}'
        values: "1x20"
    promql_expr_test:
      - expr: count by (channel) (ALERTS{alertname="CairnNoLeader",alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - labels: '{channel="mychannel"}'
            value: 1
