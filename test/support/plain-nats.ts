/** Helpers that call the endpoints with a plain NATS client and no Cairn code. */
import { ErrorCode, headers, type Msg, type NatsConnection, NatsError } from 'nats';

export interface Reply {
  readonly headers: Readonly<Record<string, string>>;
  readonly data: Buffer;
  /** Null if the reply is not JSON. */
  // biome-ignore lint/suspicious/noExplicitAny: what comes back is what is being tested.
  readonly json: any;
}

/** Sends a request, and resolves to the reply or to `no responders`. */
export async function request(
  nats: NatsConnection,
  subject: string,
  payload: string | Uint8Array = '',
  fields: Readonly<Record<string, string>> = {},
): Promise<Reply | 'no responders'> {
  const sent = headers();
  for (const [name, value] of Object.entries(fields)) sent.set(name, value);
  try {
    return replyOf(await nats.request(subject, payload, { timeout: 15_000, headers: sent }));
  } catch (error) {
    if (error instanceof NatsError && error.code === ErrorCode.NoResponders) return 'no responders';
    throw error;
  }
}

/** Like `request`, but throws if there are no responders. */
export async function requestUntilServed(
  ...parameters: Parameters<typeof request>
): Promise<Reply> {
  const reply = await request(...parameters);
  if (reply === 'no responders') throw new Error(`Nobody answers ${parameters[1]}`);
  return reply;
}

export function replyOf(message: Msg): Reply {
  const fields = Object.fromEntries(
    (message.headers?.keys() ?? []).map((name) => [name, message.headers!.get(name)]),
  );
  return { headers: fields, data: Buffer.from(message.data), json: parse(message.string()) };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

export function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Encodes a transaction: version 1, no flags, the id and the payload. */
export function transactionBytes(id: string, payload: string): Buffer {
  const idBytes = Buffer.from(id, 'latin1');
  return Buffer.concat([Buffer.from([1, 0, idBytes.length]), idBytes, Buffer.from(payload)]);
}

/** Encodes a request for the `batch` endpoint. */
export function batchFrame(transactions: readonly Buffer[]): Buffer {
  const parts = transactions.flatMap((bytes) => [u32(bytes.length), Buffer.from([0]), bytes]);
  return Buffer.concat([Buffer.from([1]), u32(transactions.length), ...parts]);
}

export async function fetchBlockFrom(nats: NatsConnection, subject: string, number: number) {
  return (await nats.request(subject, String(number), { timeout: 10_000 })).json<{
    readonly block?: { readonly hash: string };
    readonly error?: { readonly code: string };
  }>();
}

/** Fetches a block of `mychannel` often enough to reach every orderer. Returns hashes or error codes. */
export async function fetchRepeatedly(nats: NatsConnection, number: number): Promise<Set<string>> {
  const replies = new Set<string>();
  for (let turn = 0; turn < 30; turn++) {
    const { block, error } = await fetchBlockFrom(nats, 'cairn.mychannel.fetch', number);
    replies.add(block?.hash ?? error!.code);
  }
  return replies;
}
