# Alertmanager configuration with which one incident pages once. Add your notification settings to
# the two receivers, or copy `route` and `inhibit_rules` into your own configuration.
#
# Alerts about an orderer have no `ledger` label, so clusters that share an Alertmanager must differ
# in `job`, `namespace` or `cluster`.
route:
  receiver: ticket
  # One notification lists all channels and orderers that have the same alert.
  group_by: [job, namespace, cluster, alertname]
  routes:
    # These symptoms can fire just before the alert that explains and inhibits them.
    - matchers: ['alertname=~"CairnNoLeader|CairnNatsDisconnected"']
      receiver: page
      group_wait: 1m
    - matchers: ['severity="critical"']
      receiver: page

receivers:
  - name: page
  - name: ticket

# No rule inhibits CairnChannelUnavailable, so an incident that becomes an outage pages again.
inhibit_rules:
  # An outage explains the channel's other symptoms.
  - source_matchers: ['alertname="CairnChannelUnavailable"']
    target_matchers: ['alertname=~"Cairn(NoLeader|SubmissionsStuck)"']
    equal: [job, namespace, cluster, channel, ledger]
  - source_matchers: ['alertname=~"Cairn(ChannelUnavailable|NoLeader|SubmissionsStuck)"']
    target_matchers:
      - alertname=~"Cairn(SubmissionsFailing|OneFailureFromStopping|MembersDown|FollowerLags|Overloaded|NotCertified)"
    equal: [job, namespace, cluster, channel, ledger]

  # The outage's page already names these causes.
  - source_matchers: ['alertname="CairnChannelUnavailable"', 'code="NATS_DISCONNECTED"']
    target_matchers: ['alertname="CairnNatsDisconnected"']
    equal: [job, namespace, cluster]
  - source_matchers: ['alertname="CairnChannelUnavailable"', 'code="MAJORITY_FULL"']
    target_matchers: ['alertname="CairnDiskAlmostFull"']
    equal: [job, namespace, cluster]

  # The other members count a disconnected orderer as down, and that orderer knows no leader.
  - source_matchers: ['alertname="CairnNatsDisconnected"']
    target_matchers: ['alertname=~"Cairn(NoLeader|OneFailureFromStopping|MembersDown|PeerSilent)"']
    equal: [job, namespace, cluster]

  # A critical alert replaces the warning about the same condition.
  - source_matchers: ['alertname="CairnOneFailureFromStopping"']
    target_matchers: ['alertname="CairnMembersDown"']
    equal: [job, namespace, cluster, channel, ledger]
  - source_matchers: ['alertname="CairnSubmissionsFailing"']
    target_matchers: ['alertname="CairnOverloaded"']
    equal: [job, namespace, cluster, channel, ledger]
  - source_matchers: ['alertname="CairnDiskAlmostFull"']
    target_matchers: ['alertname="CairnDiskFilling"']
    equal: [job, namespace, cluster, instance]
