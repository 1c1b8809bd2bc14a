# Alerts for channels and orderers, modeled on etcd's. docs/operations/alerts.md explains each alert
# and its remedy. `runbook_url` is a path in this repository, so prefix it with the URL of your
# copy.
#
# critical: Ordering has stopped or is about to stop, or data is at risk.
# warning: Investigate today.
#
# Values that only the leader knows are selected with "and cairn_raft_is_leader == 1".
#
# Prometheus marks no series as stale across its own restart or through federation, and then returns
# the last sample for five minutes. Three idioms keep such samples out of the alerts:
#
#   X unless timestamp(X) < cairn:cutoff   keeps only current samples.
#   X * ... cairn:member                   keeps only members whose samples are current. This is
#                                          enough for a series that every member always exports.
#   ... or 0 * (cairn:X > 0)               ends a recorded state with a 0, even after a restart.
#
# An alert needs none of them if it has no delay, because its sample was true, or a delay of at least
# five minutes, which an outdated sample alone cannot fill.
#
# One Prometheus may monitor several clusters that use the same channel and orderer names, with or
# without a label that distinguishes them. Alerts about one orderer keep all its labels. Alerts that
# aggregate several orderers group by the usual cluster labels and by `ledger`, which is derived
# from the channel id and joined in through `cairn:member`.
#
# They drop custom target labels, because a label such as `zone` would split a channel's quorum. A
# dashboard filter applies to every selector, and would hide such a series. For the dashboards, the
# `cairn:by_target:` rules therefore repeat it with the labels of each member. No alert reads them.
#
# Rates use a two-minute window, so that two short bursts cannot keep an alert pending for its full
# five minutes.
groups:
  # Remembers each channel for a day, even while Prometheus is stopped or the targets are gone.
  - name: cairn-memory
    interval: 15s
    rules:
      # The current time, for each scraped orderer and for each channel that it is a member of. A member
      # that has lost its data exports only a verdict. If the target has a `version` label, Prometheus
      # renames the orderer's own to `exported_version`.
      - record: cairn:seen
        expr: |
          time() * (
            group without (version, exported_version) (cairn_build_info unless timestamp(cairn_build_info) < ignoring (version, exported_version) group_left () cairn:cutoff)
              or
            (
              (cairn_channel_info unless timestamp(cairn_channel_info) < ignoring (channel, ledger) group_left () cairn:cutoff)
                and ignoring (ledger)
              cairn_raft_cluster_size > 0
            )
              or
            (
              group without () (cairn:last_seen{channel!=""})
                and ignoring (ledger)
              (cairn_channel_health unless ignoring (ledger) cairn_channel_info)
            )
          )
      - record: cairn:last_seen
        expr: max_over_time(cairn:seen[1d])
      # 1 for a known channel, and 0 for a removed one. The members of the channel's last hour decide:
      # it was removed if most of them have since been scraped without it. `topk` counts a member
      # once, even if a rollout has changed its labels.
      - record: cairn:channel_known
        expr: |
          avg by (job, namespace, cluster, channel, ledger) (
            (
              topk by (job, namespace, cluster, instance, channel, ledger) (1, cairn:last_seen{channel!=""})
                > on (job, namespace, cluster, channel, ledger) group_left ()
              max by (job, namespace, cluster, channel, ledger) (cairn:last_seen) - 3600
            )
              >= bool ignoring (channel, ledger, version) group_left ()
            cairn:last_seen{channel=""}
          ) >= bool 0.5
      - record: cairn:by_target:channel_known
        expr: |
          group without () (cairn:last_seen{channel!=""})
            * on (job, namespace, cluster, channel, ledger) group_left ()
          max by (job, namespace, cluster, channel, ledger) (cairn:channel_known)
  - name: cairn-leadership
    rules:
      # A sample is current unless a later scrape of its target has failed or omitted it, or it is
      # more than 90 s old. All samples of a scrape have the timestamp of its `up`. The offset
      # tolerates remote write, which can deliver `up` before the other samples.
      - record: cairn:cutoff
        expr: |
          clamp_min(timestamp(up offset 10s), time() - 90)
            and on (job, instance)
          (cairn_build_info or cairn_http_auth_unavailable or cairn_postgres_working)
      # 1 for each current member of a channel, with the `ledger` label. Orderers before 0.4 do not
      # export that label. A former member's copy has neither a size nor a verdict. A forked copy does
      # not represent its channel, unless every history has stopped.
      - record: cairn:member
        expr: |
          (
            (cairn_channel_info unless timestamp(cairn_channel_info) < ignoring (channel, ledger) group_left () cairn:cutoff)
              or
            (cairn_raft_cluster_size >= bool 0 unless ignoring (ledger) cairn_channel_info)
              or
            (0 * (cairn:member > 0) unless ignoring (ledger) (cairn_channel_info unless timestamp(cairn_channel_info) < ignoring (channel, ledger) group_left () cairn:cutoff))
          )
            unless ignoring (ledger)
          (
            (cairn_raft_cluster_size == 0 unless cairn_channel_health)
              or
            (cairn_channel_forked == 1 unless ignoring (code) cairn_channel_health_cause{code="RECOVERIES_TIED"})
          )
      # The problems that each member reports. A follower relays those of its leader.
      - record: cairn:problem
        expr: |
          (cairn_channel_problem unless timestamp(cairn_channel_problem) < ignoring (channel, code, member, severity) group_left () cairn:cutoff)
            or
          0 * (cairn:problem > 0)
      # The verdict of a channel that is not healthy, on each member that determines it. If any members
      # have a leader, they decide, even if they run 0.9 and report no verdict. A member without NATS
      # reports "unknown" (2), but if half of the voters do, the channel is unavailable (3). A known
      # channel that no member reports is "unknown", and has no `instance`.
      - record: cairn:channel_unhealthy
        expr: |
          (
            cairn_channel_health > 0 != 2
              and ignoring (leader)
            (cairn_channel_leader_info unless timestamp(cairn_channel_leader_info) < ignoring (channel, leader) group_left () cairn:cutoff)
          )
            * ignoring (ledger) group_left (ledger) cairn:member
            or
          (
            (
              (3 * cairn:member and ignoring (ledger, code, member, severity) cairn:problem{code="NATS_DISCONNECTED"} > 0)
                and on (job, namespace, cluster, channel, ledger)
              2 * count by (job, namespace, cluster, channel, ledger) (
                cairn:member
                  and ignoring (ledger) cairn_channel_relation == 1
                  and ignoring (ledger, code, member, severity) cairn:problem{code="NATS_DISCONNECTED"} > 0
              )
                >=
              max by (job, namespace, cluster, channel, ledger) (cairn_raft_cluster_size * ignoring (ledger) group_left (ledger) cairn:member)
            )
              or
            (cairn_channel_health > 0) * ignoring (ledger) group_left (ledger) cairn:member
          )
            unless on (job, namespace, cluster, channel, ledger)
          (
            cairn:member
              and ignoring (ledger, leader)
            (
              (cairn_channel_leader_info unless timestamp(cairn_channel_leader_info) < ignoring (channel, leader) group_left () cairn:cutoff)
                or
              (cairn_raft_leader_id > 0 unless cairn_channel_health)
            )
          )
            or
          (
            2 * (cairn:channel_known > 0)
              unless on (job, namespace, cluster, channel, ledger)
            (cairn:member > 0 and ignoring (ledger) (cairn_raft_cluster_size > 0 or cairn_channel_health))
          )
            or
          0 * (cairn:channel_unhealthy > 0)
      - record: cairn:channel_unavailable
        expr: |
          group by (job, namespace, cluster, channel, ledger, code) (
            (cairn_channel_health_cause{code!="FROZEN"} unless timestamp(cairn_channel_health_cause) < ignoring (channel, code) group_left () cairn:cutoff)
              * ignoring (code, ledger) group_left (ledger) (cairn:channel_unhealthy == 3)
          )
            or
          0 * (cairn:channel_unavailable > 0)
      # The channel is unavailable now, or was for 12 of the last 24 steps of 5 s. Neither a single
      # evaluation nor a single scrape, which may have caught an election, can fire the alert. The
      # delay is shorter than that of CairnNoLeader, which this alert inhibits. Both alerts end about
      # a minute after a long outage.
      - alert: CairnChannelUnavailable
        expr: |
          cairn:channel_unavailable > 0
            or
          (
            sum_over_time(cairn:channel_unavailable[2m]) > 1
              and ignoring (code)
            sum_over_time(max without (code) (cairn:channel_unavailable)[2m:5s]) >= 12
          )
        for: 40s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.channel }} is unavailable: {{ $labels.code }}"
          description: "{{ $labels.channel }} cannot commit transactions, or could not for half of the last two minutes. The channel dashboard lists the affected members and the next step."
          runbook_url: docs/operations/alerts.md#cairnchannelunavailable
      # No member knows a leader and the channel has not been removed, or no member reports a known
      # channel. A restored member reports a cluster size of 0, like a removed one, so its NO_VOTE
      # shows that the channel still exists.
      - record: cairn:channel_leaderless
        expr: |
          group by (job, namespace, cluster, channel, ledger) (
            (
              max by (job, namespace, cluster, channel, ledger) (cairn_raft_leader_id * ignoring (ledger) group_left (ledger) cairn:member) == 0
                and on (job, namespace, cluster, channel, ledger)
              (
                cairn:member
                  and ignoring (ledger, code, member, severity)
                (
                  cairn_raft_cluster_size > 0
                    or
                  (cairn_channel_health == 2 and ignoring (code, member, severity) cairn:problem{code="NO_VOTE"} > 0)
                )
              )
            )
              or
            cairn:channel_unhealthy{instance=""} > 0
          )
            or
          0 * (cairn:channel_leaderless > 0)
      - alert: CairnNoLeader
        expr: |
          cairn:channel_leaderless > 0
            or
          (sum_over_time(cairn:channel_leaderless[2m]) > 1 and sum_over_time(cairn:channel_leaderless[2m:5s]) >= 12)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No scraped orderer reports a leader for {{ $labels.channel }}"
          description: "No scraped orderer has reported a leader for {{ $labels.channel }} for at least one of the last two minutes. Either the channel cannot commit, or it continues on members that Prometheus does not reach."
          runbook_url: docs/operations/alerts.md#cairnnoleader
      # Orderers are scraped at different times, so the last sample of a former leader can outlast the
      # first sample of its successor. Two orderers led at the same time only if both did so in the
      # scrapes before and after one instant, which is 35 s ago. The delay allows for clock skew
      # between scrapers.
      - alert: CairnSeveralLeaders
        expr: |
          sum by (job, namespace, cluster, channel, ledger) (
            (cairn_raft_is_leader offset 35s == 1 and min_over_time(cairn_raft_is_leader[35s]) == 1)
              * ignoring (ledger) group_left (ledger) cairn:member offset 35s
          ) > 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.channel }} has {{ $value }} leaders"
          description: "{{ $value }} orderers report that they are the leader of {{ $labels.channel }}. This is normal only briefly, until a disconnected leader steps down."
          runbook_url: docs/operations/alerts.md#cairnseveralleaders
      # 1 for each of several simultaneous leaders whose histories differ by a recovery, which adds a
      # million to the term. No orderer reports this if the two sides cannot reach each other.
      - record: cairn:rival_leader
        expr: |
          (
            (cairn:member > 0 and ignoring (ledger) cairn_raft_is_leader == 1)
              and on (job, namespace, cluster, channel, ledger)
            stddev by (job, namespace, cluster, channel, ledger) (
              (
                floor(cairn_raft_term / 1000000)
                  and cairn_raft_is_leader offset 35s == 1
                  and min_over_time(cairn_raft_is_leader[35s]) == 1
              )
                * ignoring (ledger) group_left (ledger) (cairn:member > 0)
            ) > 0
          )
            or
          0 * (cairn:rival_leader > 0)
      - alert: CairnTwoHistories
        expr: |
          group by (job, namespace, cluster, channel, ledger) (
            cairn:rival_leader > 0
              or
            (cairn:member > 0 and ignoring (ledger, code, member, severity) cairn:problem{code="RECOVERY_IGNORED"} > 0)
          )
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.channel }} has two histories"
          description: 'Some members of {{ $labels.channel }} ignore a recovery, or have not learned of it. Receipts from one history will be void. Stop the applications, and run "cairn status -c {{ $labels.channel }}", which shows both histories and how to end one.'
          runbook_url: docs/operations/alerts.md#cairntwohistories
      # The number of members that are missing from a channel with a leader. The leader's own count
      # takes precedence over the report that its followers relay. That count omits members that have
      # yet to regain their votes after a recovery, so the first branch finds them in the leader's
      # verdict, which a missing learner does not affect. If the leader is not scraped, the count
      # includes learners, and members that have lost a route to another member.
      - record: cairn:channel_members_missing
        expr: |
          max by (job, namespace, cluster, channel, ledger) (
            (
              sum without (code, member, severity) (cairn:problem{code=~"MEMBER_DOWN|MEMBER_APART"})
                and
              (cairn_raft_active_nodes == cairn_raft_cluster_size and cairn_raft_is_leader == 1)
                and ignoring (code)
              cairn_channel_health_cause{code=~"MEMBER_DOWN|MEMBER_APART"}
            )
              * ignoring (ledger) group_left (ledger) cairn:member
          )
            or
          max by (job, namespace, cluster, channel, ledger) (
            (cairn_raft_cluster_size - cairn_raft_active_nodes and cairn_raft_is_leader == 1)
              * ignoring (ledger) group_left (ledger) cairn:member
          )
            or
          max by (job, namespace, cluster, channel, ledger) (
            (
              sum without (code, member, severity) (cairn:problem{code=~"MEMBER_DOWN|MEMBER_APART|ROUTE_DOWN|CHANNEL_STOPPED"})
                and
              cairn_raft_leader_id > 0
            )
              * ignoring (ledger) group_left (ledger) cairn:member
          )
            or
          0 * (cairn:channel_members_missing > 0)
      - alert: CairnMembersDown
        expr: cairn:channel_members_missing > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Members of {{ $labels.channel }} are down: {{ $value }}"
          description: "The leader of {{ $labels.channel }} has been missing {{ $value }} of its members for a minute."
          runbook_url: docs/operations/alerts.md#cairnmembersdown
      # The second condition works from a follower's report. A voter that is only slow or catching up
      # is no spare either, but does not page as long as no member is missing.
      - alert: CairnOneFailureFromStopping
        expr: |
          cairn:channel_members_missing > 0
            and on (job, namespace, cluster, channel, ledger)
          (
            cairn:member
              and ignoring (ledger, code, member, severity)
            (
              (cairn_raft_active_nodes == floor(cairn_raft_cluster_size / 2) + 1 and cairn_raft_is_leader == 1)
                or
              cairn:problem{code="NO_SPARE"} > 0
            )
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.channel }} cannot tolerate another failure"
          description: "Only a bare quorum of the voters of {{ $labels.channel }} is working. Ordering stops if one more fails."
          runbook_url: docs/operations/alerts.md#cairnonefailurefromstopping
      - alert: CairnReleasesApart
        expr: |
          max without (channel) (
            cairn_raft_unread_peer_version unless timestamp(cairn_raft_unread_peer_version) < ignoring (channel, peer) group_left () cairn:cutoff
          ) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot decode messages from {{ $labels.peer }}"
          description: "{{ $labels.peer }} uses frame version {{ $value }}, which {{ $labels.instance }} does not support. Their releases are too far apart to run in one cluster."
          runbook_url: docs/operations/alerts.md#cairnreleasesapart
      # The remaining rules of this group serve the dashboards' filters. They follow the alerts about
      # outages, so that they see those alerts in the same evaluation.
      - record: cairn:by_target:channel_unhealthy
        expr: |
          group without () (cairn:last_seen{channel!=""})
            * on (job, namespace, cluster, channel, ledger) group_left ()
          max by (job, namespace, cluster, channel, ledger) (cairn:channel_unhealthy{instance=""})
      # Counts the alerts that may have lost the targets' labels, by the labels that the overview uses.
      # Those are the alerts about several orderers, unless they have a target's custom labels, and the
      # custom alerts about one orderer that have only standard labels. Other jobs' alerts are omitted.
      - record: cairn:aggregated_alerts
        expr: |
          count by (job, namespace, cluster, channel, ledger, alertname, severity, alert_instance, peer, code, reason, alertstate) (
            (
              (
                ALERTS{instance="",alertname!~"Watchdog|InfoInhibitor"}
                  unless ignoring (job, namespace, cluster, channel, ledger, instance, alertname, alertstate, severity, peer, code, reason)
                (cairn:last_seen{channel=""} unless ignoring (job, namespace, cluster, instance) vector(1))
              )
                or
              label_replace(
                ALERTS{instance!="",alertname!~"Cairn.*"}
                  and ignoring (job, namespace, cluster, channel, ledger, instance, alertname, alertstate, severity, peer, code, reason)
                vector(1),
                "alert_instance", "$1", "instance", "(.*)"
              )
            )
              and on (job)
            (cairn:last_seen{channel=""} or vector(1))
          )
      # A join keeps unknown labels from only one side, and the other side must be unique. Each evaluation
      # can therefore pair a channel's targets with only one of its alerts. The lowest value goes next:
      # a new critical alert, another new alert, and then the alert that was paired longest ago.
      - record: cairn:alert_queue
        expr: |
          max by (job, namespace, cluster, channel, ledger, alertname, severity, alert_instance, peer, code, reason) (
            cairn:by_target:alert_paired_at
              and on (job, namespace, cluster, channel, ledger, alertname, severity, alert_instance, peer, code, reason)
            cairn:aggregated_alerts
          )
            or
          -group without (alertstate) (cairn:aggregated_alerts{severity="critical"})
            or
          0 * group without (alertstate) (cairn:aggregated_alerts)
      # An alert without a `ledger` belongs to every channel of its name, and an alert without a known
      # channel belongs to every orderer. A pair lasts as long as its alert.
      - record: cairn:by_target:alert_paired_at
        expr: |
          time() * group without () (
            (group without (job, namespace, cluster) (cairn:last_seen) or group without (job, namespace, cluster, ledger) (cairn:last_seen))
              * on (channel, ledger) group_left (job, namespace, cluster, alertname, severity, alert_instance, peer, code, reason)
            bottomk by (channel, ledger) (1, cairn:alert_queue)
              or
            group without (job, namespace, cluster) (cairn:last_seen{channel=""})
              * on () group_left (job, namespace, cluster, channel, ledger, alertname, severity, alert_instance, peer, code, reason)
            bottomk(1, cairn:alert_queue unless on (channel) cairn:last_seen)
          )
            or
          (
            cairn:by_target:alert_paired_at
              and on (job, namespace, cluster, channel, ledger, alertname, severity, alert_instance, peer, code, reason)
            cairn:aggregated_alerts
          )
      # The state is not part of a pair, so an alert that starts firing does not wait for its turn again.
      - record: cairn:by_target:alerts
        expr: |
          group without () (
            label_replace(cairn:by_target:alert_paired_at, "alertstate", "pending", "", "")
              or
            label_replace(cairn:by_target:alert_paired_at, "alertstate", "firing", "", "")
          )
            * on (job, namespace, cluster, channel, ledger, alertname, severity, alert_instance, peer, code, reason, alertstate) group_left ()
          max by (job, namespace, cluster, channel, ledger, alertname, severity, alert_instance, peer, code, reason, alertstate) (cairn:aggregated_alerts)
  # These rules read dozens of series per channel, so they run less often than the others. The
  # overview dashboard uses their results to stay fast with many channels.
  - name: cairn-submissions
    interval: 15s
    rules:
      - record: cairn:submit_seconds:p99_2m
        expr: histogram_quantile(0.99, rate(cairn_submit_seconds_bucket[2m])) >= 0
      # Conflicts, redirects, and requests to a frozen or removed channel are not failures.
      - record: cairn:submit_failures:rate2m
        expr: |
          sum without (code) (
            rate(cairn_submit_refused_total{code!~".*_CONFLICT|ID_PENDING|NOT_LEADER|STOPPING|FROZEN|CHANNEL_REMOVED|CHANNEL_MISMATCH"}[2m])
          )
      # Failures must outnumber the commits, duplicates and conflicts. Every member counts the commits,
      # so the result is also right if only a follower is scraped. A member that is catching up counts
      # old commits, and is ignored. The minimum of five failures in the window ignores stray requests
      # to an idle channel. Each failed retry counts, and so does OUTCOME_UNKNOWN, although such a
      # transaction may still be committed.
      - alert: CairnSubmissionsFailing
        expr: |
          sum by (job, namespace, cluster, channel, ledger) (cairn:submit_failures:rate2m * ignoring (ledger) group_left (ledger) cairn:member)
            > 0.04
            >
          max by (job, namespace, cluster, channel, ledger) (
            (
              (rate(cairn_ledger_transactions_total[2m]) unless cairn_ledger_behind_blocks > 64)
                + rate(cairn_ledger_duplicates_total[2m])
                + sum without (code) (rate(cairn_submit_refused_total{code=~".*_CONFLICT"}[2m]))
            )
              * ignoring (ledger) group_left (ledger) cairn:member
          )
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "Most submissions to {{ $labels.channel }} are failing"
          description: "{{ $labels.channel }} answers {{ $value | humanize }} submissions per second with an error, not counting conflicts. The channel dashboard shows the error codes."
          runbook_url: docs/operations/alerts.md#cairnsubmissionsfailing
  # These rules read minutes or days of every channel's series, or wait for minutes anyway. With 1,000
  # channels, they would keep the rules about outages from finishing within their interval.
  - name: cairn-trends
    interval: 15s
    rules:
      # Only the leader's count is used, because a joining member replays earlier configurations.
      - record: cairn:channel_voters
        expr: |
          max by (job, namespace, cluster, channel, ledger) (
            (cairn_raft_cluster_size and cairn_raft_is_leader == 1)
              * ignoring (ledger) group_left (ledger) cairn:member
          ) > 0
      # Ignores the voters that a procedure adds only briefly.
      - record: cairn:channel_voters:min30m
        expr: min_over_time(cairn:channel_voters[30m])
      # A removed member is not missing, so no other alert reports an unfinished rotation or replacement.
      # `last_over_time` bridges elections. Hourly samples keep the range of three days cheap.
      - alert: CairnFewerVoters
        expr: |
          last_over_time(cairn:channel_voters[5m]) < max_over_time(cairn:channel_voters:min30m[2h])
            or
          last_over_time(cairn:channel_voters[5m]) < max_over_time(cairn:channel_voters:min30m[3d:1h])
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.channel }} was left with fewer voters: {{ $value }}"
          description: "For 30 minutes, {{ $labels.channel }} has had fewer voters than it had within the last three days. A key rotation or a replacement may be unfinished."
          runbook_url: docs/operations/alerts.md#cairnfewervoters
      - alert: CairnManyLeaderChanges
        # Counts changes of the election time that the leader reports, which a follower's restart or
        # reconnect does not affect. Leadership transfers, as during an upgrade, cause no pause and
        # are not counted, even if the member that took over has since been removed.
        expr: |
          changes(
            max by (job, namespace, cluster, channel, ledger) (
              (cairn_raft_leader_since_timestamp_seconds and cairn_raft_is_leader == 1)
                * ignoring (ledger) group_left (ledger) cairn:member
            )[15m:15s]
          )
            - (
              sum by (job, namespace, cluster, channel, ledger) (
                round(increase(cairn_raft_handovers_total[15m]))
                  * ignoring (ledger) group_left (ledger) (cairn:member or ignoring (ledger) cairn_channel_info)
              )
                or
              0 * group by (job, namespace, cluster, channel, ledger) (cairn:member)
            )
            >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.channel }} has frequent leader changes"
          description: "The leader of {{ $labels.channel }} has changed {{ $value | humanize }} times in 15 minutes, excluding leadership transfers. Each change pauses ordering for one or two seconds."
          runbook_url: docs/operations/alerts.md#cairnmanyleaderchanges
      # At a high write rate, a distant member that keeps pace is many blocks behind. The leader
      # measures the lag in time, and then reports no problem.
      - alert: CairnFollowerLags
        expr: |
          max by (job, namespace, cluster, channel, ledger, peer) (
            (
              (cairn_raft_follower_lag_blocks unless timestamp(cairn_raft_follower_lag_blocks) < ignoring (channel, peer) group_left () cairn:cutoff)
                unless ignoring (peer)
              (cairn_channel_health == 0 unless ignoring (code, member, severity) cairn:problem > 0)
            )
              * ignoring (ledger, peer) group_left (ledger) cairn:member
          ) > 64
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is behind on {{ $labels.channel }}"
          description: "{{ $labels.peer }} is missing {{ $value }} committed blocks of {{ $labels.channel }} and has not caught up for 5 minutes."
          runbook_url: docs/operations/alerts.md#cairnfollowerlags
      - alert: CairnOverloaded
        expr: |
          sum by (job, namespace, cluster, channel, ledger) (
            rate(cairn_submit_refused_total{code="OVERLOADED"}[2m]) * ignoring (code, ledger) group_left (ledger) cairn:member
          ) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.channel }} is overloaded"
          description: "The leader of {{ $labels.channel }} is rejecting {{ $value | humanize }} transactions per second with OVERLOADED."
          runbook_url: docs/operations/alerts.md#cairnoverloaded
      - alert: CairnBlocksRefused
        expr: increase(cairn_ledger_verify_failures_total[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is rejecting blocks of {{ $labels.channel }}"
          description: "{{ $labels.instance }} received blocks of {{ $labels.channel }} that failed verification: {{ $labels.reason }}."
          runbook_url: docs/operations/alerts.md#cairnblocksrefused
      - alert: CairnContradiction
        expr: increase(cairn_ledger_evidence_total[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "Voters of {{ $labels.channel }} contradict each other"
          description: "{{ $labels.instance }} has evidence that voters of {{ $labels.channel }} have signed contradictory blocks."
          runbook_url: docs/operations/alerts.md#cairncontradiction
  - name: cairn-blocks
    rules:
      - alert: CairnSubmissionsStuck
        expr: |
          max by (job, namespace, cluster, channel, ledger) (
            (
              cairn_submit_queue_transactions + cairn_raft_blocks_in_flight > 0
                and
              changes(cairn_raft_commit_index[2m]) == 0
                and
              cairn_raft_is_leader == 1
            )
              * ignoring (ledger) group_left (ledger) cairn:member
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Submissions to {{ $labels.channel }} are stuck"
          description: "Transactions are queued in {{ $labels.channel }}, but no block has been committed for a minute."
          runbook_url: docs/operations/alerts.md#cairnsubmissionsstuck
      - alert: CairnChannelFailed
        expr: |
          cairn_channel_status == 3 unless cairn_channel_forked == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.channel }} has failed on {{ $labels.instance }}"
          description: "{{ $labels.instance }} has stopped {{ $labels.channel }} because of an invariant violation or damaged data. It no longer votes or acknowledges blocks in this channel."
          runbook_url: docs/operations/alerts.md#cairnchannelfailed
      # Only a stored channel has a status, which excludes members that report another member's loss.
      # A leader replaces a missing copy within seconds. This is a warning, because the orderer cannot
      # tell an outage from a channel that has not been created yet, or has not added it yet.
      - alert: CairnChannelMissing
        expr: |
          group without (code, member, severity) (cairn:problem{code="DATA_LOST"} > 0)
            unless
          (cairn_channel_status unless timestamp(cairn_channel_status) < ignoring (channel) group_left () cairn:cutoff)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has no copy of {{ $labels.channel }}"
          description: "{{ $labels.instance }} is configured to hold {{ $labels.channel }}, but no leader has sent it the channel for two minutes. It cannot tell whether the channel is available."
          runbook_url: docs/operations/alerts.md#cairnchannelmissing
      # The value is the number of abandoned blocks, or -1 on release 0.13, which does not count them.
      - alert: CairnChannelForked
        expr: (cairn_channel_abandoned_blocks and cairn_channel_forked == 1) or -(cairn_channel_forked == 1)
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.channel }} has forked on {{ $labels.instance }}"
          description: '{{ $labels.channel }} continued with another history, and has stopped on {{ $labels.instance }}.{{ if ge $value 0.0 }} Abandoned blocks: {{ $value | printf "%.0f" }}.{{ end }} Once the channel has a leader, run "cairn member add {{ $labels.instance }} -c {{ $labels.channel }}", which keeps the abandoned blocks.'
          runbook_url: docs/operations/alerts.md#cairnchannelforked
      # Use the minimum, because the orderer that has received the most signatures is the most up to
      # date.
      - alert: CairnNotCertified
        expr: min by (job, namespace, cluster, channel, ledger) (cairn_ledger_uncertified_seconds * ignoring (ledger) group_left (ledger) cairn:member) > 60
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.channel }} is not certified"
          description: "{{ $labels.channel }} is committing blocks, but no checkpoint has been certified for {{ $value | humanizeDuration }}. New transactions cannot be proved, and membership changes cannot complete."
          runbook_url: docs/operations/alerts.md#cairnnotcertified
      - alert: CairnDataDamaged
        expr: cairn_store_damaged_records > 0 unless timestamp(cairn_store_damaged_records) < ignoring (channel) group_left () cairn:cutoff
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Data of {{ $labels.channel }} is damaged on {{ $labels.instance }}"
          description: "{{ $value }} records of {{ $labels.channel }} on {{ $labels.instance }} fail their checksums and have not been repaired. Other orderers serve them."
          runbook_url: docs/operations/alerts.md#cairndatadamaged
      - alert: CairnScrubOverdue
        expr: cairn_store_scrub_age_seconds > 3 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The scrub is overdue on {{ $labels.instance }}"
          description: "{{ $labels.instance }} has not completed a check of its stored records for {{ $value | humanizeDuration }}. Damage on its disk can go unnoticed."
          runbook_url: docs/operations/alerts.md#cairnscruboverdue
      - alert: CairnClocksApart
        expr: |
          max without (channel) (abs(cairn_ledger_clock_offset_seconds)) > 10
            or
          max without (channel) (cairn_ledger_time_ahead_seconds) > 10
            or
          sum without (channel) (rate(cairn_ledger_clock_skewed_total[2m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reports clock skew of more than 10 s"
          description: "The clock of {{ $labels.instance }} or the latest block's timestamp is more than 10 s from the voters' median time, or received blocks are more than 10 s from the local clock. Ordering continues, but a clock is or was wrong."
          runbook_url: docs/operations/alerts.md#cairnclocksapart
  - name: cairn-orderers
    rules:
      - alert: CairnOrdererDown
        # Orderers and "cairn postgres" instances are recognized by their metrics, regardless of the
        # job name, and remain recognized while they are down. A target that has never responded is
        # recognized by its job name.
        expr: |
          up == 0
            and on (job, namespace, cluster, instance)
          (max_over_time(cairn_build_info[1d]) or max_over_time(cairn_postgres_working[1d]) or ALERTS{alertname="CairnOrdererDown"})
            or
          up{job=~".*cairn.*"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: "Prometheus has been unable to scrape {{ $labels.instance }} for one minute."
          runbook_url: docs/operations/alerts.md#cairnordererdown
      # Each start of a crashing orderer resets the delays of the other alerts. An upgrade and its
      # rollback are only two restarts.
      - alert: CairnOrdererRestarting
        expr: changes(process_start_time_seconds[15m]) >= 3 and ignoring (version) last_over_time(cairn_build_info[15m])
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps restarting"
          description: "{{ $labels.instance }} has restarted {{ $value }} times in 15 minutes. Its channels lose a member each time."
          runbook_url: docs/operations/alerts.md#cairnordererrestarting
      - alert: CairnNatsDisconnected
        expr: cairn_transport_connected == 0 unless timestamp(cairn_transport_connected) < cairn:cutoff
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not connected to NATS"
          description: "{{ $labels.instance }} is running but disconnected: it neither votes nor serves requests until NATS is back."
          runbook_url: docs/operations/alerts.md#cairnnatsdisconnected
      # A broken route between two followers affects no other metric until the next election.
      - alert: CairnPeerSilent
        expr: cairn_transport_peer_silent_seconds > 30 unless timestamp(cairn_transport_peer_silent_seconds) < ignoring (peer) group_left () cairn:cutoff
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} receives nothing from {{ $labels.peer }}"
          description: "{{ $labels.peer }} has been silent for {{ $value | humanizeDuration }}. If it is running, the route between the NATS servers of the two orderers is down."
          runbook_url: docs/operations/alerts.md#cairnpeersilent
      # Only other members report this orderer as missing, and other organizations may run them.
      - alert: CairnAwaitingConsent
        expr: cairn_channel_awaiting_consent > 0 unless timestamp(cairn_channel_awaiting_consent) < cairn:cutoff
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is waiting for its owner's consent"
          description: "{{ $labels.instance }} is invited to a channel, but receives no blocks until its owner joins it."
          runbook_url: docs/operations/alerts.md#cairnawaitingconsent
      # Orderers leave a failed server within seconds, after which every other metric is normal.
      - alert: CairnNatsServerMissing
        expr: |
          cairn_transport_reachable_servers < max_over_time(cairn_transport_reachable_servers[1d])
            unless timestamp(cairn_transport_reachable_servers) < cairn:cutoff
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "The NATS server of {{ $labels.instance }} has lost another server"
          description: "The NATS server that {{ $labels.instance }} uses reaches fewer servers than it did within the last day ({{ $value }}, including itself). A server is down or frozen, or a route is broken."
          runbook_url: docs/operations/alerts.md#cairnnatsservermissing
      # This also detects a frozen server to which the other servers keep their routes open.
      - alert: CairnOnFallbackServer
        expr: cairn_transport_on_fallback_server == 1 unless timestamp(cairn_transport_on_fallback_server) < cairn:cutoff
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot return to its NATS server"
          description: "{{ $labels.instance }} is using another NATS server, because its preferred server is down, frozen or missing a route."
          runbook_url: docs/operations/alerts.md#cairnonfallbackserver
      - alert: CairnMessagesDropped
        expr: rate(cairn_transport_dropped_total[2m]) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is dropping messages: {{ $labels.reason }}"
          description: "{{ $labels.instance }} is dropping {{ $value | humanize }} messages per second: {{ $labels.reason }}."
          runbook_url: docs/operations/alerts.md#cairnmessagesdropped
      - alert: CairnForgedMessages
        expr: sum without (reason) (increase(cairn_transport_dropped_total{reason=~"badCode|repeated"}[10m])) > 100
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is receiving forged messages"
          description: "In the last ten minutes, {{ $labels.instance }} rejected {{ $value | humanize }} messages that claimed to come from an orderer but failed authentication."
          runbook_url: docs/operations/alerts.md#cairnforgedmessages
      - alert: CairnEventLoopLag
        expr: (nodejs_eventloop_lag_p99_seconds and ignoring (version) cairn_build_info) > 0.2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The event loop of {{ $labels.instance }} is lagging"
          description: "The 99th percentile event loop delay on {{ $labels.instance }} is {{ $value | humanizeDuration }}. Late heartbeats cause elections."
          runbook_url: docs/operations/alerts.md#cairneventlooplag
      - alert: CairnCredentialsExpire
        expr: cairn_transport_credentials_expire_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The NATS credentials of {{ $labels.instance }} {{ if gt $value 0.0 }}expire in {{ $value | humanizeDuration }}{{ else }}have expired{{ end }}"
          description: "When the credentials expire, NATS disconnects {{ $labels.instance }} and rejects its login."
          runbook_url: docs/operations/alerts.md#cairncredentialsexpire
      - alert: CairnCertificateExpires
        expr: cairn_transport_certificate_expire_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.certificate }} certificate between {{ $labels.instance }} and NATS {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}"
          description: "After the certificate expires, {{ $labels.instance }} keeps its NATS connection but cannot open a new one. The next restart of the orderer or NATS disconnects it from all channels."
          runbook_url: docs/operations/alerts.md#cairncertificateexpires
  - name: cairn-rest-api
    rules:
      - alert: CairnHttpsCertificateExpires
        expr: cairn_http_certificate_expire_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The HTTPS certificate of {{ $labels.instance }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}"
          description: "After the certificate expires, browsers and applications cannot connect to the REST API of {{ $labels.instance }}."
          runbook_url: docs/operations/alerts.md#cairnhttpscertificateexpires
      - alert: CairnRestApiClosed
        expr: cairn_http_auth_unavailable > 0 unless timestamp(cairn_http_auth_unavailable) < cairn:cutoff
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The REST API of {{ $labels.instance }} rejects every request"
          description: "{{ $labels.instance }} cannot use its users file or access file, and answers with 503. Ordering is not affected."
          runbook_url: docs/operations/alerts.md#cairnrestapiclosed
      # Only "cairn gateway" exports the number of waiting channels. Orderers have their own alerts.
      - alert: CairnGatewayWaiting
        expr: cairn_http_waiting_channels > 0 or (cairn_http_nats_connected == 0 and cairn_http_waiting_channels)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The gateway {{ $labels.instance }} cannot submit transactions"
          description: "For 2 minutes, {{ $labels.instance }} has been unable to reach NATS, or the leader of a requested channel."
          runbook_url: docs/operations/alerts.md#cairngatewaywaiting
      - alert: CairnKeyRefreshFailing
        expr: cairn_http_failing_issuers > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot refresh the keys of an identity provider"
          description: "{{ $labels.instance }} keeps the last keys for 24 hours, and cannot verify tokens that are signed with a new key."
          runbook_url: docs/operations/alerts.md#cairnkeyrefreshfailing
      - alert: CairnAccessLogDropping
        expr: increase(cairn_http_access_log_dropped_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is dropping lines of its access log"
          description: "{{ $labels.instance }} still serves requests, but its access log is incomplete."
          runbook_url: docs/operations/alerts.md#cairnaccesslogdropping
  - name: cairn-disks
    rules:
      - alert: CairnSlowDisk
        expr: histogram_quantile(0.99, rate(cairn_store_persist_seconds_bucket[2m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "The 99th percentile duration of disk transactions on {{ $labels.instance }} is {{ $value | humanizeDuration }}. Every commit waits for the disk."
          runbook_url: docs/operations/alerts.md#cairnslowdisk
      - alert: CairnDiskFilling
        expr: |
          cairn_store_disk_left_days < 14
            or
          (
            predict_linear(cairn_store_disk_free_bytes[6h], 24 * 3600) < 0
              and
            cairn_store_disk_free_bytes offset 1h
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} is filling up"
          description: "The disk of {{ $labels.instance }} will be full within 14 days at last week's growth rate, or within one day at the rate of the last 6 hours."
          runbook_url: docs/operations/alerts.md#cairndiskfilling
      - alert: CairnDiskAlmostFull
        # The second condition covers orderers that are configured with a larger reserve.
        expr: |
          (cairn_store_disk_free_bytes < 512 * 1024 * 1024 or (cairn_store_disk_free_bytes and cairn_store_disk_room_bytes == 0))
            unless timestamp(cairn_store_disk_free_bytes) < cairn:cutoff
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is almost full"
          description: "{{ $value | humanize1024 }}B are free. Below limits.diskReserveBytes (64 MiB by default), the orderer gives up leadership. Below half of that, it stops participating until space is freed."
          runbook_url: docs/operations/alerts.md#cairndiskalmostfull
      # The time of the newest backup of any member. The rule keeps its own value, because backups
      # often stop when the orderer that made them is down or has lost its disk.
      # A time in the future comes from a wrong clock, and would hide all later backups. The
      # backups of a former member, whose cluster size is 0, get no new blocks of the channel.
      - record: cairn:channel_last_backup
        expr: |
          max by (job, namespace, cluster, channel, ledger) (
            (cairn:member > 0 unless ignoring (ledger) cairn_raft_cluster_size == 0)
              * ignoring (channel, ledger) group_left () (cairn_store_last_backup_timestamp_seconds > 0 <= time())
              or
            last_over_time(cairn:channel_last_backup[1h])
          )
            and on (job, namespace, cluster, channel, ledger)
          cairn:member > 0
      - alert: CairnBackupOld
        expr: time() - cairn:channel_last_backup > 2 * 24 * 3600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The newest backup of {{ $labels.channel }} is old"
          description: "No member of {{ $labels.channel }} has been backed up for {{ $value | humanizeDuration }}. If all members are lost, so are the blocks since then."
          runbook_url: docs/operations/alerts.md#cairnbackupold
      - alert: CairnDataFileNearLimit
        expr: cairn_store_disk_bytes / cairn_store_file_limit_bytes > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The data file of {{ $labels.instance }} is approaching its size limit"
          description: "The data file has reached {{ $value | humanizePercentage }} of the size that its memory map or file system allows. At the limit the orderer stops writing, even if the disk has free space."
          runbook_url: docs/operations/alerts.md#cairndatafilenearlimit
      - alert: CairnArchiveFaulty
        expr: cairn_archive_faulty == 1
        labels:
          severity: critical
        annotations:
          summary: "An archive has lost blocks of {{ $labels.channel }}"
          description: "{{ $labels.file }} is missing a block that {{ $labels.instance }} requested, or contains different bytes. {{ $labels.instance }} will not prune {{ $labels.channel }} until the archive is repaired."
          runbook_url: docs/operations/alerts.md#cairnarchivefaulty
      - alert: CairnOldBlocksStay
        expr: cairn_archive_staying_seconds > 6 * 3600 unless ignoring (cause) cairn_channel_forked == 1
        labels:
          severity: warning
        annotations:
          summary: "Pruning of {{ $labels.channel }} is blocked on {{ $labels.instance }}"
          description: "Pruning has been blocked for {{ $value | humanizeDuration }}{{ with $labels.cause }}: {{ . }}{{ end }}. Run cairn status for details."
          runbook_url: docs/operations/alerts.md#cairnoldblocksstay
  - name: cairn-postgres
    rules:
      # Every "cairn postgres" instance exports these metrics, including standbys.
      - alert: CairnTablesBehind
        expr: |
          cairn_postgres_working == 0
            or
          cairn_postgres_waiting_seconds > 60
            or
          cairn_postgres_lag_blocks > 64
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The PostgreSQL tables of {{ $labels.channel }} are behind"
          description: 'For 5 minutes, {{ $labels.instance }} has reported rows pending for over a minute, more than 64 blocks missing from the tables, or a problem that stops "cairn postgres".'
          runbook_url: docs/operations/alerts.md#cairntablesbehind
      - alert: CairnRowsRefused
        expr: cairn_postgres_refused_rows > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.channel }} has rejected outbox rows: {{ $value }}"
          description: "{{ $labels.instance }} has marked {{ $value }} outbox rows as rejected. Their database transactions committed, but the rows will never be in the ledger."
          runbook_url: docs/operations/alerts.md#cairnrowsrefused
  - name: cairn-fabric
    rules:
      - alert: CairnFabricAdapterWaiting
        expr: front_channel_is_working == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The Fabric adapter {{ $labels.instance }} cannot order transactions in {{ $labels.channel }}"
          description: "For 5 minutes, {{ $labels.instance }} has been unable to order transactions or deliver new blocks of {{ $labels.channel }}."
          runbook_url: docs/operations/alerts.md#cairnfabricadapterwaiting
      - alert: CairnFabricCertificateExpires
        expr: front_certificate_expire_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.certificate }} certificate of the Fabric adapter {{ $labels.instance }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}"
          description: "Renew the certificate and restart {{ $labels.instance }}. Peers cannot connect to an adapter whose TLS certificate has expired."
          runbook_url: docs/operations/alerts.md#cairnfabriccertificateexpires
