/** The handwritten sections of `docs/reference/metrics.md`, which follow the tables of metrics. */

export const valueNotes = `
## Dropped messages

The \`reason\` label of \`cairn_transport_dropped_total\` has these values:

| Reason | Cause |
|---|---|
| \`disconnected\` | The orderer has [no connection to NATS](../operations/alerts.md#cairnnatsdisconnected). |
| \`outboundFull\` | The orderer is sending faster than NATS or the network can accept. |
| \`tooLarge\`, \`incompleteFrame\` | The NATS server's \`max_payload\` is too small, or fragments of large frames are being lost. |
| \`notMember\`, \`unknownChannel\`, \`otherChannel\` | The sender is not a node of the channel. It has a different genesis block, or belongs to another cluster that uses the same prefix. If it is a former member, [delete its copy of the channel](../operations/maintain.md#delete-a-copy-of-a-channel). |
| \`ownName\`, \`otherReceiver\` | Another process is using this orderer's name, or the NATS server's subject mappings are wrong. |
| \`badCode\`, \`repeated\`, \`unproven\` | The messages [failed authentication](../operations/alerts.md#cairnforgedmessages). A few are normal after a start. |
| \`unexplainedTerm\`, \`badNumber\`, \`beyondLog\`, \`kindNotInUse\` | A member is sending values that a correct orderer never sends. Its login is stolen, its memory is corrupted, or a clock is wrong by years. |
| \`badSeal\`, \`badSubject\`, \`badField\`, \`checksum\`, \`frameTooLarge\`, \`trailingBytes\`, \`truncated\`, \`unknownFlags\`, \`unsafeInteger\` | Frames between orderers are corrupted, or another process is publishing with an orderer's login. |
| \`unknownMember\` | This orderer tried to send a message to a node that it does not know. |
| \`badReply\`, \`longHeaders\`, \`longRequest\` | A client is sending malformed requests. The NATS monitoring endpoint \`/connz?sort=msgs_from\` shows which connection publishes the most. |
| \`unexpectedReply\` | Replies are arriving after their requests timed out, or a client is publishing to an orderer's inbox, which the NATS permissions should forbid. |
| \`unknownVersion\`, \`unknownKind\` | The sender runs an incompatible release. Only [consecutive releases](../operations/upgrade.md) can run in the same cluster. |
| \`handlerFailed\` | This is a bug. Report it with the log line that contains \`"code":"INTERNAL"\`. |

## Disk reserve

When free space falls below \`limits.diskReserveBytes\`, \`cairn_store_disk_room_bytes\` is 0, and the orderer gives up leadership.
If a majority of the voters is below the reserve, the channel rejects submissions with \`DISK_FULL\` but still serves blocks. Below
half the reserve, the orderer stops participating in its channels. Each state ends when the free space is 25% above its threshold.
`;

export const queryNotes = `
## Example queries

| Query | Result |
|---|---|
| \`consensus_etcdraft_is_leader>0\` | The leader of each channel |
| \`consensus_etcdraft_cluster_size{channel="mychannel"}\` | The number of voters, whether or not they are running |
| \`count(consensus_etcdraft_is_leader{channel="mychannel"})\` | The number of running members, including learners |
| \`max by (channel) (cairn_raft_active_nodes)\` | The number of voters that the leader considers active |
| \`cairn_channel_health\` | Each member's verdict: 0 healthy, 1 degraded, 2 unknown, 3 unavailable |
| \`cairn_channel_health_cause{code="NO_QUORUM"}\` | The members that see no quorum. The supplied alert \`CairnChannelUnavailable\` covers a lost quorum. |
| \`sum by (channel) (cairn_raft_is_leader)\` | The number of leaders, which should always be 1 |
| \`sum by (channel) (rate(cairn_submit_seconds_count[1m]))\` | Transactions per second, if the leader is scraped. Unlike \`cairn_ledger_transactions_total\`, this excludes catch-up. |

## Dashboards and rules

The [supplied rules](../operations/monitoring.md#configure-prometheus-and-grafana) are tested with Prometheus 2.42 and 3.5, and
the dashboards' queries with Prometheus 2.42 and VictoriaMetrics 1.79. The panels are tested with the libraries of Grafana 13.

If some members of a channel have a leader, only their verdicts count. *Health* shows "unavailable" if half of the voters have
lost NATS. It shows "unknown" if Prometheus reaches no member, if it reaches only members that are cut off, or if the leader's
report has not arrived yet. Scraping one follower is enough for the verdict and the problems, but only the leader measures
submission errors and commit latency. Rates are averages over at least 80 s.

Timelines show the worst state in each step, so an outage stays visible when you zoom out. They combine
the members' states over windows of up to two minutes. If every member fails at some point in one window, a timeline can
show an outage although the failures did not overlap.

### Custom labels

An alert about one orderer has all labels of its target. An alert about a whole channel has only \`job\`, \`namespace\`, \`cluster\`,
\`channel\` and \`ledger\`, so a label that differs between members cannot split it. The \`ledger\` label distinguishes clusters
automatically.

For the dashboards' *Filters*, the \`cairn:by_target:\` rules repeat such alerts, including custom ones, with each target's labels.
They add one alert per channel in each evaluation, starting with critical alerts. A custom alert that has an \`instance\` and a
nonstandard label is not repeated, so it must keep the labels that you filter by.

### Outdated samples and silent channels

If a series ends while Prometheus is stopped, or if it arrives through federation, Prometheus keeps returning its last
sample for five minutes. The panels and alerts therefore use two definitions:

- A sample is **current** until a later scrape of its target fails or omits it, and for at most 90 s.
  The later scrape takes effect after 10 s, which allows for the delays of remote write.
- A channel is **known** for **24 hours** after a member last reported it. It counts as removed as soon as
  most of its last members respond to a scrape without reporting the channel.

A known channel without current samples is "unknown" on the dashboards, and raises
[\`CairnNoLeader\`](../operations/alerts.md#cairnnoleader), even if its targets have left service discovery. If you shut
down a whole cluster permanently, or change its labels, silence that alert for a day.

| Limit | Detail |
|---|---|
| Without the rule files | The overview's alert counts read "no rules", and its graphs that need the rules say so. It lists a silent channel for only an hour. The selectors still offer it for a day. |
| New channels | A channel becomes known within 15 s of its first scrape. Reload the page to add it to the *Channel* selector. |
| Timelines | A zoomed-out timeline can miss an outage of one scrape if the dead targets left service discovery. |
| Graphs under federation | A series that a running orderer stops exporting continues for 90 s. |
| Unchecked series | [Fabric's metric names](#fabric-metric-names) and the overview's list of alerts can be five minutes out of date. |

### Federation and remote write

With federation, set \`honor_labels: true\`. Otherwise, all orderers appear as a single instance. Federate at least every 30 s,
select the raw series with \`{job="cairn",__name__=~"up|(cairn|nodejs|process)_.*"}\`, and load the rule files there too.

With remote write, alert on its delay. Samples that are over 90 s old when they arrive count as missing, so most alerts stay silent.

## Fabric metric names

[The recording rules](../../deploy/prometheus/fabric.rules.yml) provide the metrics of a Fabric
orderer, with a \`channel\` label, so that you can reuse existing dashboards and alerts. The following
metrics differ from Fabric's:

| Fabric metric | Difference |
|---|---|
| \`consensus_etcdraft_committed_block_number\` | Counts Cairn blocks, even if Fabric peers use the channel through [adapters](../guides/fabric.md#monitor-the-adapters). |
| \`consensus_etcdraft_leader_changes\` | Counts new leaders since the process started. A failover counts as one change rather than two, and the first leader is not counted. |
| \`consensus_etcdraft_data_persist_duration\` | Has no \`channel\` label, because all channels share each disk write. |
| \`broadcast_processed_count\`, \`deliver_*\`, \`ledger_blockchain_height\` | Not recorded for channels that have adapters, because the adapters export these metrics themselves. |
| \`broadcast_processed_count\` | Counts a transaction when it commits, not when it is accepted. \`status\` is \`SUCCESS\` or a Cairn error code. |
| \`deliver_*\` | Only \`deliver_blocks_sent\` (fetched or streamed) and \`deliver_requests_received\` (streams) are recorded, without the labels \`filtered\` and \`data_type\`. For open streams, use \`cairn_read_streams\`. |
| \`participation_consensus_relation\` | The value 3 means that the orderer is a learner. |
| \`broadcast_enqueue_duration\`, \`broadcast_validate_duration\` | Not recorded. Use \`cairn_submit_seconds\`, which measures the time until commit. |
| \`cluster_comm_msg_dropped_count\` | Not recorded. Use \`cairn_transport_dropped_total\`. |
| \`cluster_comm_egress_queue_length\` | Not recorded. Use \`cairn_raft_follower_lag_blocks\`. |
| \`fabric_version\` | Not recorded. Use \`cairn_build_info\`. |
| Snapshot metrics, gRPC metrics, \`ledger_blockstorage_commit_time\` | No equivalent. |
`;
