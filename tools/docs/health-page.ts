/** Generates `docs/reference/health.md` from the table of problems. */
import { problemCodes, problemTable } from '@cairn/transport';
import { code, generatedNote, table } from './markdown.ts';

const introduction = `# Channel health

Use this page to interpret the verdict that \`cairn status\`, \`cairn doctor\`, the REST API, the console and the
[metrics](metrics.md) report for a channel.

| Verdict | Meaning |
|---|---|
| \`healthy\` | The channel accepts transactions, and no voter is impaired. A channel with one or two voters can be healthy without a spare. |
| \`degraded\` | The channel can commit, but a voter is impaired or transactions are being rejected. |
| \`unavailable\` | The channel cannot commit. A member that is connected to NATS but hears no other member also reports this. |
| \`unknown\` | The observer cannot tell. Ask another member. |

In JSON, a channel has a \`verdict\`, its main \`cause\`, its \`problems\` with the \`members\` at fault, and
\`failuresTolerated\`. A voter does not count as a spare if its disk is full, if it has no vote yet, or if it is
[slow or behind](../internals/design-decisions.md#a-working-member-has-one-definition).

The leader assesses the channel every second, or up to every 4 seconds with hundreds of channels, and followers relay its
report. A report expires when the Raft term changes, or after 10 seconds. No vote, deletion or membership change depends on a verdict.

\`cairn status\` starts from the leader's report, and never shows a better verdict or more tolerated failures. It adds problems
that no member can see, such as \`RUNS_TWICE\`, and \`cairn doctor\` adds \`WRONG_KEY\`. If no leader responds, or the leader runs
release 0.9 or earlier, the verdict is derived from the members' replies.

A member cannot tell why another member is silent. The metrics therefore report \`MEMBER_DOWN\` or \`NO_QUORUM\` where
\`cairn status\`, which queries each orderer, reports \`NO_CONSENT\` or \`MAJORITY_LOST\`.

If an orderer's \`channels\` setting lists a channel of which the orderer has no copy, its metrics report \`unknown\` with \`DATA_LOST\`. After two
minutes, they raise the warning [\`CairnChannelMissing\`](../operations/alerts.md#cairnchannelmissing). An empty orderer
without that setting knows no channel, and reports none.

## Channels that no orderer serves

A channel is stored only by its members. If all of them are down, the outage can therefore look like a mistyped channel name.
Without the channel's id, \`cairn status -c NAME\` and \`GET /v1/channels/NAME/status\` check whether any orderer is down.
They query the members of all running channels, and the CLI also queries the orderers in its cluster directory:

- If one of those orderers does not respond, the error is \`NO_ANSWER\` (exit code 4, HTTP 503), which is retryable.
- If all of them respond, the error is \`CHANNEL_NOT_FOUND\` (exit code 3, HTTP 404). The channel may still exist on a stopped
  orderer that was not queried.

Reads and submissions skip this check. To get a retryable error during such an outage, supply the channel id in any of these ways:

| Caller | Sources of the channel id |
|---|---|
| Library | \`channelId\`, \`genesis\`, a trusted state, or the \`channelId\` of the position in \`from\` |
| REST | The \`Cairn-Channel-Id\` header, or \`channelId\` in the query or path |
| CLI | \`--genesis\`, \`--state\`, a receipt, or the genesis block in the cluster's own directory |

A position of the form \`NUMBER:HASH\`, as in \`Last-Event-ID\` or \`--after\`, contains no channel id.

## Problems

The first matching row determines the verdict, except that a warning about a learner leaves the channel healthy. An error
makes \`cairn doctor\` fail.
`;

/** The codes are sorted by precedence, which keeps those of one verdict together. */
function verdictSection(verdict: string): string {
  const rows = problemCodes
    .filter((name) => problemTable[name].verdict === verdict)
    .map((name) => {
      const { severity, message, runbook } = problemTable[name];
      return [`[${code(name)}](${runbook.replace('docs/', '../')})`, severity, message];
    });
  return `\n### Verdict ${code(verdict)}\n\n${table(['Code and runbook', 'Severity', 'Meaning'], rows)}`;
}

export function healthPage(): string {
  const verdicts = new Set(problemCodes.map((name) => problemTable[name].verdict));
  const note = generatedNote('packages/transport/src/health/problem-table.ts');
  return `${note}${introduction}${[...verdicts].map(verdictSection).join('')}`;
}
