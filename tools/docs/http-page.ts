/** Generates `docs/reference/http.md` from the same route table as /openapi.json. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { checkout, isBuilt } from '../checkout.ts';
import { code, generatedNote, sentence, table } from './markdown.ts';

/** The fields of a route that this page shows. */
interface ShownRoute {
  readonly method: string;
  readonly path: string;
  readonly summary: string;
  readonly parameters?: readonly {
    readonly name: string;
    readonly in: string;
    readonly description: string;
  }[];
  readonly body?: string;
  readonly returns: string;
  readonly errorStatuses: readonly number[];
}

const channelId = '175f267866db0f2e9f1ab0cb1a2b5e0e8a3a5e9f1c2d3b4a5968778695a4b3c2';
const blockHash = 'db7b4ac74aad1f546274fd3f0260e6b04e989421526990b9d932675db74ca213';
const receiptExample = {
  status: 200,
  channel: 'mychannel',
  channelId,
  id: 'payment-17',
  block: 1,
  index: 0,
  blockHash,
  timestampMs: 1_766_530_800_000,
  duplicate: false,
};
const batchExample = {
  transactions: [
    { id: 'payment-17', text: 'pay 5 to alice' },
    { id: 'payment 18', text: 'pay 7 to bob' },
  ],
};
const outcomesExample = {
  status: 200,
  outcomes: [
    { ...receiptExample, duplicate: true },
    {
      status: 400,
      channel: 'mychannel',
      id: 'payment 18',
      error: {
        code: 'BAD_ID',
        message:
          'The id "payment 18" cannot be used: a transaction id must be 1 to 64 printable ASCII characters with no spaces. Use a UUID, or the SHA-256 of your own id in hexadecimal.',
        retryable: false,
      },
    },
  ],
};

const entryExample = {
  version: 1,
  id: 'account-7@1',
  payload: btoa('{"eventId":"deposit-1","amount":100}'),
  block: 1,
  index: 0,
  blockHash,
  timestamp: new Date(receiptExample.timestampMs).toISOString(),
  timestampMs: receiptExample.timestampMs,
  certified: true,
};
const historyExample = {
  status: 200,
  channel: 'mychannel',
  channelId,
  key: 'account-7',
  entries: [entryExample],
  next: 1,
};
const conflictExample = {
  status: 409,
  channel: 'mychannel',
  channelId,
  id: 'gift-2',
  error: {
    code: 'BATCH_CONFLICT',
    message:
      'The atomic batch was not committed, because the channel already has gifts@1 (block 1, same content). Read the existing transactions before you submit a new batch.',
    retryable: false,
    conflicts: [
      {
        item: 1,
        id: 'gifts@1',
        block: 1,
        index: 1,
        blockHash,
        sameBytes: true,
      },
    ],
  },
};
const eventExample = {
  status: 200,
  position: { number: 1, hash: blockHash, channelId },
  transactions: [{ key: 'account-7', ...entryExample }],
};

const introduction = `# REST API

Every orderer and every \`cairn gateway\` serves the following routes for all channels. \`/openapi.json\` contains the schemas
of all responses. If the gateway requires tokens, send the header \`Authorization: Bearer TOKEN\`.

An error response has an HTTP status and a JSON body, as described in [Error codes](errors.md). Any route can return 400,
401, 403, 421 or 429, and a retryable 503 if the token cannot be checked. The routes of a channel can also return 404 and 503.

Blocks and tiles have an \`ETag\`. A read returns 304 if \`If-None-Match\` lists that tag, and 412 if \`If-Match\` does not.

## Examples

These commands submit a transaction, fetch the latest block, and stream events. The default port is 8080,
but the orderers of a local cluster listen on 8081 and above:

\`\`\`sh
curl --data-binary 'pay 5 to alice' -H 'Idempotency-Key: payment-17' http://127.0.0.1:8080/v1/channels/mychannel/transactions
curl http://127.0.0.1:8080/v1/channels/mychannel/blocks/newest
curl -N http://127.0.0.1:8080/v1/channels/mychannel/events
\`\`\`

To submit a file, use \`--data-binary @FILE\`. With \`--data\` or \`-d\`, curl removes the file's line breaks.

By default, a transaction is limited to 256 KiB, including its id and
[encoding](format.md#block-layout) (see [\`batch.maxTransactionBytes\`](configuration.md#channel-definition)). A larger one gets 413 \`TRANSACTION_TOO_LARGE\`.
After an early rejection, the server discards the rest of the body, so that the client can finish sending and read the response.
It closes the connection after about 256 MiB, or after \`http.bodyTimeoutMs\`.

In every response, \`payload\` is base64-encoded. The first command returns a receipt:

\`\`\`json
${JSON.stringify(receiptExample)}
\`\`\`

To submit several transactions in one request, post them to \`/v1/channels/mychannel/batches\`:

\`\`\`json
${JSON.stringify(batchExample)}
\`\`\`

The response has a separate outcome for each. Here, the second id is invalid because it contains a space:

\`\`\`json
${JSON.stringify(outcomesExample)}
\`\`\`

An atomic batch returns \`receipts\`, or a single error. The
[library's rules and errors](library.md#channelclientsubmitatomic) apply, and unknown parameters and fields are rejected.

\`\`\`sh
curl --data-binary '{"transactions":[{"id":"gift-1","text":"give 5"},{"key":"gifts","after":0,"text":"5"}]}' http://127.0.0.1:8080/v1/channels/mychannel/atomic-batches
\`\`\`

To [sign an atomic batch](../guides/writers.md#sign-an-atomic-batch), give each transaction an \`author\` (a public key) and a
\`signature\` (in hexadecimal). This route rejects the \`Cairn-Author\` and \`Cairn-Signature\` headers.

If an id or a version is already taken, nothing is committed, and the response lists the conflicts:

\`\`\`json
${JSON.stringify(conflictExample)}
\`\`\`

**In a batch, \`payload\` is always base64**, unlike the library's field of that name. Use \`text\` for text: a word such as
\`paid\` is valid base64, so \`"payload":"paid"\` stores three binary bytes. Both kinds of batch are rejected if an object in the body repeats a field with another value.

These commands read a transaction with its payload, and the blocks of one day. To append conditionally, see
[Keys](../guides/keys.md).

\`\`\`sh
curl 'http://127.0.0.1:8080/v1/channels/mychannel/transactions/payment-17?payload'
curl 'http://127.0.0.1:8080/v1/channels/mychannel/blocks?since=2026-12-22T00:00:00Z&until=2026-12-23T00:00:00Z'
\`\`\`

If \`next\` is not null, repeat the request with \`from\` set to that number.

A page of a key's history, here for \`/v1/channels/mychannel/keys/account-7?limit=1\`, looks like this. Pass its \`next\` as \`after\`:

\`\`\`json
${JSON.stringify(historyExample)}
\`\`\`

## Follow transactions

This command streams the versions of all keys that start with \`account-\`, as Server-Sent Events:

\`\`\`sh
curl -N 'http://127.0.0.1:8080/v1/channels/mychannel/transaction-events?keyPrefix=account-&from=oldest'
\`\`\`

The gateway verifies each block, and never splits an atomic batch between events.

\`\`\`text
event: transactions
id: 1:${blockHash}
data: ${JSON.stringify(eventExample)}
\`\`\`

To process every transaction exactly once, follow these rules, as [follow.py](../languages/follow.py) does:

1. Process an event only after the empty line that ends it, and ignore lines that start with a colon. An event can be several megabytes long.
2. Save the event's \`id\` together with your results, in one database transaction. Do so even if the event has no transactions:
   the first event reports the starting position, and others report progress once a second while blocks are skipped.
3. After a restart or a lost connection, send the saved id as \`Last-Event-ID\`, to any gateway. The header overrides \`from\`.
   Also save \`position.channelId\` and send it as \`Cairn-Channel-Id\`, so that an outage is not reported as a missing channel.
4. Keep reading after a \`waiting\` event, which reports the error every 5 seconds during an outage. The stream resumes by
   itself, and skips nothing. The stream of an idle channel sends only comments.
5. Stop after an error that is not \`retryable\`, whether it is the response or an \`ended\` event. \`CHANNEL_MISMATCH\` means that the
   channel was re-created, or that \`cairn recover\` discarded blocks that you have processed.

All event streams of a gateway share a budget of 4,000 socket writes per second, and each write carries the events that are
ready. With 200 busy streams, an event can therefore wait for about 50 ms, and with 2,000 for about 500 ms. Add gateways to shorten
the wait.

A browser's \`EventSource\` reconnects after a lost connection, but closes permanently after any error status, including a
retryable 429 or 503. If its \`readyState\` is \`CLOSED\`, create a new one, and pass the saved id as \`lastEventId\`.

**Only \`/transaction-events\` detects a recovery when it resumes.** The ids of the \`block\` events of \`/events\` and \`/live\` are plain
block numbers. If \`cairn recover\` replaced blocks while you were disconnected, those streams continue in the new history. To detect
that, compare each block's \`previousHash\` with the hash of the last block that you received.

### Slow consumers

Event streams count toward the [memory quota](limits.md#requests) of their IP address, and leave part of it for other requests:

| Use | Limit for one address | At the limit |
|---|---|---|
| Unread events | 20 MiB | Streams wait. A consumer that has read nothing for 5 seconds is disconnected, and can resume with \`Last-Event-ID\`. |
| Catching up on at most 128 older blocks, with events of up to 128 KiB | 1 stream at a time, at 8 MiB | A stream gets one turn of up to 2 seconds, and then continues as a replay. |
| Replaying more or larger blocks | 2 streams at a time, at 8 MiB each | Streams take turns of 2 seconds. |

A stalled consumer is disconnected only if streams of its own address are waiting, or if the event memory of all addresses is full.

Behind a proxy, all consumers share one address, so many stalled consumers can delay the others. The quota does not include the
buffers of each connection, or the latest blocks of each followed channel (about 8 MiB), which all of its streams share.

## Protect a body in transit

Send \`Content-Digest: sha-256=:BASE64:\` (RFC 9530) as a header or a trailer to have the body checked before it is
submitted. \`sha-512\`, \`sha\` and \`md5\` also work, and a field with none of these is rejected. A body that does not match its digest
gets 400 \`BODY_MISMATCH\`. A body that is shorter than its \`Content-Length\` is never submitted. A longer one is rejected if
the extra bytes arrive with it, but only a digest detects that case reliably, because HTTP treats them as the next request.
A \`Repr-Digest\` with one of these algorithms is checked too.

## Unsupported parameters

A route never drops a condition or filter. It returns 400 for one that it does not apply, such as \`kind\` on a page
of blocks, \`order=desc\` on a list, or \`after\` on a plain submission. The same applies to other spellings (\`since_ms\`,
\`filter[key]\`), to headers (\`Expected-Version\`, \`Cairn-After\`), and to filters in the body of a read.

Other unknown query parameters, such as cache busters, have no effect. A successful response lists their names in the
\`Cairn-Ignored-Parameters\` header.

## Export without gaps

The last page of a range has \`complete: true\` if the range is final. Otherwise, blocks can still be added to the
range, even if \`until\` is in the past on your clock. A time range becomes complete when a block at or after \`until\`
is committed, so it stays incomplete while the channel is idle.

A recurring export must therefore resume by block number, not by time. Store the number of the last exported block
together with the exported data. Start the next run with \`from\` set to that number plus one, and without \`since\`:

\`\`\`sh
curl 'http://127.0.0.1:8080/v1/channels/mychannel/blocks?from=1'
\`\`\`

A 404 with the code \`BLOCK_NOT_FOUND\` means that no new block arrived within \`Cairn-Wait-Ms\`.

## Generate a client

\`/openapi.json\` has named schemas, such as \`Receipt\`, \`Block\` and \`KeyEntry\`. This example uses \`openapi-fetch\`, with
the types that \`openapi-typescript\` generates from that document:

\`\`\`ts
import createClient from 'openapi-fetch';
import type { paths } from './cairn.js';

const api = createClient<paths>({ baseUrl: 'http://127.0.0.1:8080', redirect: 'error' });
const channel = 'mychannel';
const { data: receipt, error } = await api.POST('/v1/channels/{channel}/transactions', {
  params: { path: { channel }, query: { id: 'payment-21' } },
  body: { pay: 5, to: 'alice' },
});
if (error) throw new Error(error.error.message);
const { data } = await api.GET('/v1/channels/{channel}/blocks/{block}', {
  params: { path: { channel, block: receipt.block } },
});
console.log(data?.block.transactions[receipt.index]?.id);
\`\`\`

**Disable redirects in every client that writes.** If a proxy redirects a POST with status 301, 302 or 303, for example to HTTPS,
most clients send a GET instead. That request can return 200 although nothing was submitted. Use \`redirect: 'error'\` with
\`fetch\`, and \`AllowAutoRedirect = false\` in C#. In a proxy, redirect with status 308, which preserves the request.

Cairn stores the body exactly as it arrives, and generated clients encode the body of \`submitTransaction\` as JSON. That
adds quotes to a string, and turns a JavaScript \`File\` into \`{}\`. **To submit text or binary data unchanged, use the call
in this table.** These generators are tested with the calls shown, and with \`submitTransaction\`, \`submitBatch\`, \`appendToKey\` and \`getBlock\`:

| Generator | Submit bytes | Read a block's canonical bytes |
|---|---|---|
| \`openapi-typescript\` with \`openapi-fetch\` | \`submitRawTransaction\` with \`bodySerializer: (body) => body\` | \`getRawBlock\` with \`parseAs: 'arrayBuffer'\` |
| Orval, with \`--client fetch\` | \`submitRawTransaction\` with a \`Blob\` | \`getRawBlock\` |
| \`openapi-typescript-codegen\` | \`submitRawTransaction\` with a \`Blob\` | Use \`fetch\`, because this client decodes the response as text. |
| \`swagger-typescript-api\` | \`submitBatch\` with a base64 \`payload\`. Its \`submitRawTransaction\` cannot send a file, and gets 415. | \`getRawBlock\` with \`format: 'blob'\` |
| NSwag for C# | \`SubmitBatchAsync\` with a base64 \`Payload\` | Not tested |

Integers such as \`timestampMs\` are marked as \`int64\`. In C#, pass a block number to \`GetBlockAsync\` as a string.

`;

/** Statuses that the page lists once, in its introduction. */
const OF_ANY_ROUTE = [400, 401, 403, 421, 429];
const OF_ANY_CHANNEL_ROUTE = [...OF_ANY_ROUTE, 404, 503];

const isOfChannel = (path: string): boolean => path.includes('{channel}');

const routeRow = ({
  method,
  path,
  summary,
  body,
  returns,
  errorStatuses,
}: ShownRoute): string[] => [
  code(`${method} ${path}`),
  sentence(summary) + (body === undefined ? '' : ` Body: ${sentence(body)}`),
  sentence(returns),
  errorStatuses
    .filter((status) => !(isOfChannel(path) ? OF_ANY_CHANNEL_ROUTE : OF_ANY_ROUTE).includes(status))
    .join(', '),
];

/** Routes that differ only in their paths share a row. */
function routeRows(routes: readonly ShownRoute[]): string[][] {
  const names = new Map<string, string[]>();
  for (const [name = '', ...cells] of routes.map(routeRow)) {
    const key = cells.join('\n');
    names.set(key, [...(names.get(key) ?? []), name]);
  }
  return [...names].map(([key, all]) => [all.join(', '), ...key.split('\n')]);
}

/** Identifies a route by the rest of its path, which keeps the table narrow. */
const shortName = ({ method, path }: ShownRoute): string =>
  code(
    `${method} ${path.replace('/v1/channels/{channel}/', '…/').replace('/{channelId}/', '/…/')}`,
  );

/** Names a complete family of routes instead of listing its routes. */
function listRoutes(listed: readonly ShownRoute[], routes: readonly ShownRoute[]): string {
  const families: [string, ShownRoute[]][] = [
    [`the ${code('POST')} routes`, routes.filter(({ method }) => method === 'POST')],
    [`the ${code('…/log/')} routes`, routes.filter(({ path }) => path.includes('/log/'))],
  ];
  const complete = families.filter(([, all]) => all.every((route) => listed.includes(route)));
  const others = listed.filter((route) => !complete.some(([, all]) => all.includes(route)));
  return [...others.map(shortName), ...complete.map(([name]) => name)].join(', ');
}

/** Lists each parameter once, because most routes share them. */
function parameterRows(routes: readonly ShownRoute[]): string[][] {
  const rows = new Map<string, ShownRoute[]>();
  for (const route of routes) {
    for (const each of route.parameters ?? []) {
      const key = [code(each.name), each.in, sentence(each.description)].join('\n');
      rows.set(key, [...(rows.get(key) ?? []), route]);
    }
  }
  const ofChannels = routes.filter(({ path }) => isOfChannel(path));
  return [...rows].map(([key, taking]) => {
    const others = ofChannels.filter((route) => !taking.includes(route));
    const except = others.length === 0 ? '' : `, except ${listRoutes(others, routes)}`;
    const isCommon = others.length < taking.length;
    const names = isCommon ? `All routes of a channel${except}` : listRoutes(taking, routes);
    return [...key.split('\n'), names.replace(/^the/, 'The')];
  });
}

export async function httpPage(): Promise<string> {
  const file = isBuilt ? ['dist', 'gateway.js'] : ['src', 'gateway.ts'];
  const url = pathToFileURL(join(checkout, 'packages', 'gateway', ...file)).href;
  const { routes }: { routes: readonly ShownRoute[] } = await import(/* @vite-ignore */ url);
  const note = generatedNote('the routes in packages/gateway/src');
  const routeTable = table(
    ['Route', 'Description', 'Response', 'Other error statuses'],
    routeRows(routes),
  );
  const parameters = table(
    ['Parameter', 'Location', 'Description', 'Routes'],
    parameterRows(routes),
  );
  return `${note}${introduction}## Routes\n\n${routeTable}\n## Parameters\n\n${parameters}`;
}
