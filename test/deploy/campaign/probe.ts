/**
 * A program that runs on the administrator's machine throughout a campaign. It polls the orderers,
 * writes to every channel, and tries logins and tokens. It serves `calls` on the Unix socket in its
 * first argument, so that no check has to start Node.js.
 */
import { createPrivateKey, sign } from 'node:crypto';
import { on, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage } from 'node:http';
import { get as getSecurely } from 'node:https';
import { connect as connectTcp } from 'node:net';
import { json, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { connect } from '@cairn/client';
import { nkeys } from 'nats';
import { until } from '../../support/until.ts';
import { HOSTS, type Host } from './plan.ts';

/** A restart takes several times as long, so none is missed. */
const POLL_MS = 150;
const POLL_TIMEOUT_MS = 2_000;
const WRITE_EVERY_MS = 500;
/** Far longer than an election, even on a busy machine. */
const WRITE_TIMEOUT_MS = 20_000;
const ACCESS_TIMEOUT_MS = 30_000;

export interface Observations {
  /** Lists each pair of machines whose orderers were down at the same time. */
  readonly outages: string[];
  readonly failedWrites: string[];
  longestWaitMs: number;
}

const noObservations = (): Observations => ({ outages: [], failedWrites: [], longestWaitMs: 0 });
let observations = noObservations();

interface Readiness {
  readonly code?: string;
  readonly channels: readonly { readonly code?: string }[];
}

const down = new Set<Host>();

/** A slow orderer is not down, so a timeout keeps the previous state. */
async function poll(host: Host): Promise<boolean> {
  const signal = AbortSignal.timeout(POLL_TIMEOUT_MS);
  try {
    const [response] = await once(get(`http://${host}:9100/readyz`, { signal }), 'response');
    const { code, channels } = (await json(response)) as Readiness;
    const isStopping = [code, ...channels.map((it) => it.code)].includes('STOPPING');
    if (code === 'NOT_OPEN' || isStopping) down.add(host);
    else down.delete(host);
  } catch {
    if (!signal.aborted) down.add(host);
  }
  return down.has(host);
}

async function watch(host: Host): Promise<never> {
  for (; ; await sleep(POLL_MS)) {
    if (!(await poll(host))) continue;
    for (const other of [...down].filter((it) => it !== host)) {
      // The other orderer may have returned since its last poll.
      if (!(await poll(other)) || !down.has(host)) continue;
      const pair = [host, other].sort().join(' and ');
      if (!observations.outages.includes(pair)) observations.outages.push(pair);
    }
  }
}

const client = await connect();
/** The number of finished submissions of each channel. */
const writes = new Map<string, number>();

async function write(channel: string): Promise<never> {
  for (let count = 0; ; count++) {
    writes.set(channel, count);
    const startMs = performance.now();
    await client
      .channel(channel)
      .submit('hello', { timeoutMs: WRITE_TIMEOUT_MS })
      .catch((error: unknown) => observations.failedWrites.push(`${channel}: ${error}`));
    observations.longestWaitMs = Math.max(observations.longestWaitMs, performance.now() - startMs);
    writes.set(channel, count + 1);
    await sleep(WRITE_EVERY_MS);
  }
}

const BASE32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
const ED25519_PKCS8_PREFIX = '302e020100300506032b657004220420';

/** The NATS library signs in JavaScript, which is too slow for every login after every step. */
function createSigner(seed: string) {
  const bits = [...seed].map((it) => BASE32.indexOf(it).toString(2).padStart(5, '0')).join('');
  const raw = BigInt(`0b${bits.slice(16, 16 + 256)}`).toString(16);
  const der = Buffer.from(`${ED25519_PKCS8_PREFIX}${raw.padStart(64, '0')}`, 'hex');
  const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
  const nkey: string = nkeys.fromSeed(Buffer.from(seed)).getPublicKey();
  return (nonce: string) => ({
    nkey,
    sig: sign(null, Buffer.from(nonce), key).toString('base64url'),
  });
}

const signers = new Map<string, ReturnType<typeof createSigner>>();

export interface Attempt {
  /** `accepted`, `refused`, or a description of any other result. */
  readonly outcome: string;
  /** The fingerprint of the certificate that the server presented. */
  readonly certificate?: string;
}

const certificateOf = (socket: TLSSocket): string => socket.getPeerCertificate().fingerprint256;

/** Speaks the protocol itself, because a library would move on to another server. */
async function tryLogin(host: string, seed: string): Promise<Attempt> {
  if (!signers.has(seed)) signers.set(seed, createSigner(seed));
  const signal = AbortSignal.timeout(ACCESS_TIMEOUT_MS);
  const socket = connectTcp({ host, port: 4222, noDelay: true });
  try {
    const [info] = await once(socket, 'data', { signal });
    const { nonce } = JSON.parse(`${info}`.slice('INFO '.length));
    const ca = readFileSync(`${process.env.CAIRN_DIR}/tls/ca.pem`);
    const secure = connectTls({ socket, host, ca });
    await once(secure, 'secureConnect', { signal });
    const certificate = certificateOf(secure);
    const login = { verbose: false, ...signers.get(seed)!(nonce) };
    secure.on('error', () => {}).write(`CONNECT ${JSON.stringify(login)}\r\nPING\r\n`);
    let replies = '';
    for await (const [chunk] of on(secure, 'data', { signal })) {
      replies += chunk;
      if (/^(?:PONG|-ERR .*)\r$/m.test(replies)) break;
    }
    if (replies.includes('Authorization Violation')) return { outcome: 'refused', certificate };
    return { outcome: replies.includes('-ERR') ? replies : 'accepted', certificate };
  } finally {
    socket.destroy();
  }
}

/** The caller compares the certificate's fingerprint, which is stricter than a check of its chain. */
async function tryToken(host: string, token: string): Promise<Attempt> {
  const request = getSecurely(`https://${host}:8080/v1/channels`, {
    headers: { authorization: `Bearer ${token}` },
    rejectUnauthorized: false,
    agent: false,
    signal: AbortSignal.timeout(ACCESS_TIMEOUT_MS),
  });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const certificate = certificateOf(response.socket as TLSSocket);
  const [status, body] = [response.statusCode, await text(response)];
  if (status === 401) return { outcome: 'refused', certificate };
  return { outcome: status === 200 ? 'accepted' : `${status} ${body}`, certificate };
}

export type CredentialKind = 'login' | 'token';

const calls = {
  /** Waits for a submission to each channel, and returns everything since the previous call. */
  async observe(channels: readonly string[]): Promise<Observations> {
    for (const channel of channels) if (!writes.has(channel)) void write(channel);
    const before = new Map(writes);
    const hasWritten = () => channels.every((it) => writes.get(it)! > before.get(it)!);
    await until('each channel has finished a submission', hasWritten, 3 * WRITE_TIMEOUT_MS);
    const result = observations;
    observations = noObservations();
    return result;
  },

  /** A machine without power only causes timeouts, so a poll cannot tell it from a slow one. */
  async markDown(host: Host): Promise<null> {
    down.add(host);
    return null;
  },

  async tryCredentials(
    attempts: readonly { host: string; kind: CredentialKind; secret: string }[],
  ): Promise<Attempt[]> {
    const results: Attempt[] = [];
    // NATS allows a handshake only two seconds, which a burst could exceed.
    for (const { host, kind, secret } of attempts) {
      const attempt = kind === 'login' ? tryLogin(host, secret) : tryToken(host, secret);
      results.push(await attempt.catch((error: unknown) => ({ outcome: `${error}` })));
    }
    return results;
  },
};

export type ProbeCalls = typeof calls;

for (const host of HOSTS) void watch(host);
createServer(async (request, response) => {
  const call = calls[request.url!.slice(1) as keyof ProbeCalls];
  response.end(JSON.stringify(await call((await json(request)) as never)));
}).listen(process.argv[2]);
