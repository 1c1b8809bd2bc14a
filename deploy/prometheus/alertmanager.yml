# Alertmanager configuration that pages for critical alerts. Add your notification settings to
# the two receivers, or copy `route` and `inhibit_rules` into your own configuration.
#
# Alerts about an orderer have no `ledger` label, so clusters that share an Alertmanager must differ
# in `job`, `namespace` or `cluster`.
route:
  receiver: ticket
  # One notification lists all channels and orderers that have the same alert.
  group_by: [job, namespace, cluster, alertname]
  routes:
    # This symptom can fire just before the alert that explains and inhibits it.
    - matchers: ['alertname="CairnNoLeader"']
      receiver: page
      group_wait: 1m
    - matchers: ['severity="critical"']
      receiver: page

receivers:
  - name: page
  - name: ticket

# An alert inhibits only what it explains, and only in the same channel or on the same orderer. An
# orderer's fault and its effect on a channel both page, because their labels cannot show that they
# are related. Only CairnChannelUnavailable, which nothing inhibits, replaces another page for an outage.
inhibit_rules:
  # An outage explains the channel's other symptoms.
  - source_matchers: ['alertname="CairnChannelUnavailable"']
    target_matchers: ['alertname=~"Cairn(NoLeader|SubmissionsStuck)"']
    equal: [job, namespace, cluster, channel, ledger]
  - source_matchers: ['alertname=~"Cairn(ChannelUnavailable|NoLeader|SubmissionsStuck)"']
    target_matchers: ['alertname=~"Cairn(SubmissionsFailing|Overloaded|NotCertified)"']
    equal: [job, namespace, cluster, channel, ledger]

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
