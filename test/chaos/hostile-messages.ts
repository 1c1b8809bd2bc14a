/**
 * The kinds of hostile message. Each row is the smallest message that once caused a problem.
 *
 * A row generates the `n`th message of its kind. Headers are raw bytes, because a client library
 * would reject most of them.
 */

export interface HostileMessage {
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly reply?: string;
  readonly headers?: Uint8Array;
}

export interface Target {
  readonly channel: string;
  /** The orderer to address in orderer-specific subjects. */
  readonly orderer: string;
  /** The inbox prefix of an uninvolved user. */
  readonly victimInbox: string;
  readonly ownInbox: string;
}

export interface HostileKind {
  readonly name: string;
  message(target: Target, n: number): HostileMessage;
}

const MEGABYTE = 1_000_000;
const bytes = (text: string): Uint8Array => Buffer.from(text, 'latin1');
const headerBlock = (lines: string): Uint8Array => bytes(`NATS/1.0\r\n${lines}\r\n`);

const brackets = bytes('['.repeat(MEGABYTE));
const zeros = new Uint8Array(MEGABYTE);
const manyLines = headerBlock(
  Array.from({ length: 100_000 }, (_, i) => `${i.toString(36)}:\r\n`).join(''),
);
const longLine = headerBlock(`Cairn-Wait-Ms: 10000\r\nX: ${'a'.repeat(MEGABYTE - 100)}\r\n`);
const foldedLines = headerBlock(`X: a\r\n${' b\r\n'.repeat(200_000)}`);

/** Builds a batch with a valid count and valid lengths, but invalid transactions. */
function frameOfJunk(count: number, length: number): Uint8Array {
  const frame = Buffer.alloc(5 + count * (5 + length));
  frame[0] = 1;
  frame.writeUInt32BE(count, 1);
  for (let at = 5; at < frame.length; at += 5 + length) frame.writeUInt32BE(length, at);
  return frame;
}

const junkFrame = frameOfJunk(500, 1000);

const submitWithId = (id: string, payload: Uint8Array) => (target: Target, n: number) => ({
  subject: `cairn.${target.channel}.submit`,
  payload,
  headers: headerBlock(`Nats-Msg-Id: ${id.replace('#', `${n}`)}\r\n`),
  reply: `${target.victimInbox}.${n}`,
});

const toOrderer =
  (verb: string, payload: Uint8Array, headers?: Uint8Array) =>
  ({ channel, orderer, victimInbox }: Target, n: number): HostileMessage => ({
    subject: `cairn.${channel}.${verb}.${orderer}`,
    payload,
    reply: `${victimInbox}.${n}`,
    ...(headers !== undefined && { headers }),
  });

const toAny =
  (verb: string, payload: Uint8Array, reply?: string) =>
  ({ channel, victimInbox }: Target, n: number): HostileMessage => ({
    subject: `cairn.${channel}.${verb}`,
    payload,
    reply: reply ?? `${victimInbox}.${n}`,
  });

const discovery = (reply: string) => (): HostileMessage => ({
  subject: '$SRV.PING',
  payload: new Uint8Array(),
  reply,
});

export const hostileKinds: readonly HostileKind[] = [
  { name: 'discovery, reply subject with a control character', message: discovery('_INBOX.\v') },
  { name: 'discovery, reply subject with wildcards', message: discovery('_INBOX.*.>') },
  { name: 'fetch, 100,000 header lines', message: toOrderer('fetch', bytes('0'), manyLines) },
  { name: 'fetch, 200,000 folded lines', message: toOrderer('fetch', bytes('0'), foldedLines) },
  { name: 'fetch, 1 MB header line', message: toOrderer('fetch', bytes('0'), longLine) },
  { name: 'fetch, 1 MB number', message: toOrderer('fetch', bytes('9'.repeat(MEGABYTE))) },
  {
    name: 'fetch of a block to come, 1 MB of headers',
    message: ({ channel, orderer, ownInbox }, n) => ({
      subject: `cairn.${channel}.fetch.${orderer}`,
      payload: bytes('9007199254740991'),
      headers: longLine,
      reply: `${ownInbox}.wait.${n}`,
    }),
  },
  { name: 'info, 1 MB', message: toOrderer('info', zeros) },
  { name: 'transaction, 1 MB id', message: toAny('transaction', brackets) },
  { name: 'deliver, 1 MB of [', message: toAny('deliver', brackets) },
  {
    name: 'deliver, reply subject of 4,050 bytes',
    message: toAny('deliver', bytes('{"start":0}'), `_INBOX.client.${'a'.repeat(4036)}`),
  },
  {
    name: 'deliver, a stream to an inbox of another user',
    message: toAny('deliver', bytes('{"start":0}')),
  },
  { name: 'submit, 1 MB', message: toAny('submit', zeros) },
  { name: 'submit, the same id with other bytes', message: submitWithId('same', bytes('x')) },
  { name: 'submit, a reserved id', message: submitWithId('config-#', bytes('x')) },
  { name: 'submit, new ids', message: submitWithId('flood-#', bytes('x'.repeat(200))) },
  { name: 'batch, 500 transactions of junk', message: toAny('batch', junkFrame) },
  { name: 'batch, 1 MB of zeros', message: toOrderer('batch', zeros) },
  {
    name: 'batch, a count of 2^32 - 1',
    message: toAny('batch', Uint8Array.of(1, 255, 255, 255, 255, 0, 0, 0, 1)),
  },
];
