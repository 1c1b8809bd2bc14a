/** Generates `docs/reference/errors.md` from the table of public error codes. */
import { cairnError, errorCodes, errorRow, exitCodeOf, exitCodeOfError } from '@cairn/transport';
import { code, generatedNote, table } from './markdown.ts';

const introduction = `# Error codes

The NATS API, the REST API and the CLI report the same errors. \`retryable\` indicates whether retrying
the same request may succeed, and [resubmitting with the same id](../guarantees.md#exactly-once-submission) is always safe.

\`\`\`json
{"status":503,"error":{"code":"NOT_LEADER","message":"...","retryable":true,"retryAfterMs":200,"leader":"orderer2"}}
\`\`\`

NATS replies also carry the headers \`Nats-Service-Error-Code\` (the status) and \`Nats-Service-Error\`. In your application,
match on the code rather than the message, because messages can change between releases. To look up a code from the command
line, run \`cairn explain CODE\`.

If an error has a \`cause\`, that code tells why the call failed. It is \`error.cause.code\` in the client library,
\`cause\` in the JSON of a \`CairnError\`, and \`error.cause\` in a REST reply, a stream event and the CLI's \`--json\`.
A submission's \`OUTCOME_UNKNOWN\` from any of these always has one. Pass \`timeoutMs\` to get it, because a call that its
\`signal\` aborts reports only the signal's reason.

| Outage | Cause, or code if there is no cause |
|---|---|
| The channel has no quorum, or all its orderers are down. | \`NO_LEADER\` or \`NO_ANSWER\` |
| The orderers hang. | \`NO_ANSWER\`, or \`NO_LEADER\` once NATS has disconnected them |
| NATS is down or hangs. | \`DISCONNECTED\`, or \`NO_ANSWER\` until the client detects the hang |
| The channel is frozen. | \`FROZEN\` |
| NATS no longer accepts the login of the client or the gateway. | \`NOT_AUTHENTICATED\`. The error is retryable, because the client keeps reconnecting, but an operator must restore or replace the login. |

\`OUTCOME_UNKNOWN\` is retryable unless its \`cause\` is \`CLIENT_CLOSED\` or
\`CHANNEL_NOT_FOUND\`, in which case you must fix the cause first. With the cause \`CHANNEL_REMOVED\`, it can be final, so
always check the error's \`retryable\` field.

`;

/** Most errors have the exit code of their status, so only the others are listed by name. */
function exitCodeTable(): string {
  const otherwise = exitCodeOf(400);
  const causes = new Map<number, Set<string>>();
  for (const name of errorCodes) {
    const { status } = errorRow(name);
    const exitCode = exitCodeOfError(cairnError(name));
    const cause = exitCode === exitCodeOf(status) ? `Status ${status}` : code(name);
    causes.set(exitCode, (causes.get(exitCode) ?? new Set<string>()).add(cause));
  }
  const rows = [...causes]
    .filter(([exitCode]) => exitCode !== otherwise)
    .sort(([a], [b]) => a - b)
    .map(([exitCode, all]) => [[...all].sort().join(', '), `${exitCode}`]);
  return table(['Error', 'Exit code'], [...rows, ['Any other', `${otherwise}`]]);
}

const closingSections = `
## Exit codes

The CLI reports an error with one of these [exit codes](cli.md):

${exitCodeTable()}
The CLI has additional error codes for local problems, such as a port that is in use or an unreadable file. Those errors
use the same set of exit codes.

## Earlier submissions

If you chose a transaction's id, a [final rejection](nats.md#final-rejections) by the leader also covers earlier
submissions of that transaction. The following errors mean only that this call committed nothing, because no leader has
looked up the id. Before you treat the transaction as failed, fix the cause and submit it again under the same id.

| Error | Situation |
|---|---|
| \`CLIENT_CLOSED\` | The client received the transaction after \`close()\`. |
| \`NOT_AUTHENTICATED\`, \`NOT_ALLOWED\`, \`AUTH_UNAVAILABLE\` | The login or token lacks access, or cannot be checked. |
| \`TRANSACTION_TOO_LARGE\`, \`BATCH_TOO_LARGE\` | The request exceeds the \`max_payload\` of this NATS server. |
| \`CHANNEL_MISMATCH\` | The channel's name now belongs to another ledger. |
| \`MALFORMED_REQUEST\`, \`BAD_HEADER\`, \`CREDENTIALS_INVALID\` | An option, a header or the author's key is invalid. |
| \`BAD_REPLY\`, \`VERIFICATION_FAILED\` | A read before the submission returned invalid data. |
| Any REST error without an \`id\` | The gateway rejected the whole request, for example with \`THROTTLED\`, or a request to \`/batches\` with \`DISCONNECTED\`. |

## After a recovery

A [recovery](../guides/audit.md#prove-after-a-recovery) affects a running application as follows. The client looks for a recovery
before it reports \`VERIFICATION_FAILED\`, which can delay that error by four seconds.

| Situation | Effect |
|---|---|
| The channel's administrators approved the recovery. | The application keeps working. Reads can fail with \`VERIFICATION_FAILED\` until the new history has a checkpoint from the last five minutes, by the application's clock. |
| The channel has no administrators. | Reads of older blocks fail with \`PIN_NEEDED\` until the application reopens the channel with a new trusted state. |
| \`submit\` has \`certified: true\`, and the channel has no \`state\` option. | The receipt's \`unproved\` field reports \`PIN_NEEDED\`. |
| The application has read blocks that the recovery lost. | It gets \`CHANNEL_MISMATCH\`, and the error lists those blocks. |
`;

export function errorsPage(): string {
  const rows = errorCodes.map((name) => {
    const { status, retryable, meaning, whatToDo } = errorRow(name);
    return [code(name), `${status}`, retryable ? 'yes' : 'no', meaning, whatToDo];
  });
  const head = ['Code', 'Status', 'Retryable', 'Meaning', 'Remedy'];
  const note = generatedNote('packages/transport/src/protocol/error-table.ts');
  return `${note}${introduction}${table(head, rows)}${closingSections}`;
}
