/**
 * Checks the NATS servers and an orderer's login and permissions. The probes do not disturb running
 * orderers: messages go to a nonexistent member, and each subscription is closed in the same write
 * that opens it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { natsLoginOf, type OrdererConfig } from '@cairn/daemon/config';
import { BLOCK_BYTES_MAX } from '@cairn/ledger';
import { classifyError } from '@cairn/platform';
import { formatBytes, formatCount } from '@cairn/toolkit';
import {
  type Bus,
  CairnError,
  certificateFileExpiresMs,
  connectNatsBus,
  credentialsExpireMs,
  dayOf,
  EXPIRY_WARNING_DAYS,
  type Expiry,
  inboxPrefixOf,
  type NatsTls,
  parseHostAndPort,
  probeNatsServer,
  problemTable,
  subjectsOf,
  withoutSecrets,
} from '@cairn/transport';
import { z } from 'zod';
import { type Finding, finding } from './finding.ts';
import { isVersionAtLeast } from './programs.ts';

const HEADER_BYTES = 16 * 1024;
const OLDEST_TESTED_VERSION = '2.9.0';
/** Older servers postpone their pings on a route for as long as they send messages on it. */
const OLDEST_CLUSTERED_VERSION = '2.9.16';

const greetingSchema = z.object({
  version: z.string(),
  max_payload: z.number(),
  headers: z.boolean().default(false),
  server_id: z.string().optional(),
  cluster: z.string().optional(),
  /** The client addresses of this server, and of every server to which it has a route. */
  connect_urls: z.array(z.string()).optional(),
});

export type Greeting = z.output<typeof greetingSchema>;

/**
 * Checks one server, and adds its greeting to `greetings`. `server` may include a password.
 * `remedy` is the advice if it is unreachable.
 */
export async function examineNatsServer(
  server: string,
  remedy: string,
  tls: NatsTls = {},
  greetings = new Map<string, Greeting>(),
): Promise<Finding[]> {
  const address = withoutSecrets(server);
  const { host, port } = parseHostAndPort(address);
  const fault = (message: string) => [finding('nats', address, 'problem', message, remedy)];
  try {
    const { greeting: line, certificate } = await probeNatsServer(address, tls);
    const text = line.startsWith('INFO ') ? line.slice('INFO '.length) : 'null';
    const greeting = greetingSchema.safeParse(JSON.parse(text)).data;
    if (greeting === undefined) return fault(`The server at ${host}:${port} is not a NATS server.`);
    greetings.set(address, greeting);
    const served = certificate && {
      ...certificate,
      subject: address,
      what: `The certificate "${certificate.name}"`,
      remedy:
        'Renew it on the server, then restart nats-server. If systemd provides the file as a credential, a reload keeps the old certificate. For the machines of a cluster directory, "cairn deploy" does both.',
    };
    return [checkServerInfo(address, greeting), ...(served ? checkExpiry(served, Date.now()) : [])];
  } catch (error) {
    const { name } = error as Error;
    if (name === 'TimeoutError') return fault(`No reply from ${host}:${port} within 2 s.`);
    return fault(`Cannot reach a NATS server at ${host}:${port}: ${classifyError(error).text}.`);
  }
}

export function checkServerInfo(address: string, greeting: Greeting): Finding {
  const { version, max_payload: payloadBytesMax, headers } = greeting;
  const limit = formatBytes(payloadBytesMax);
  if (!headers) {
    const text = `The server (${version}) does not support headers.`;
    const remedy = 'Install a newer nats-server, and do not set no_header_support.';
    return finding('nats', address, 'problem', text, remedy);
  }
  if (payloadBytesMax < BLOCK_BYTES_MAX + HEADER_BYTES) {
    const text = `The server accepts messages up to ${limit}, but a block can be up to ${formatBytes(BLOCK_BYTES_MAX)}, so large blocks would be unreadable.`;
    const remedy = 'Set max_payload to 1048576, which is its default.';
    return finding('nats', address, 'problem', text, remedy);
  }
  if (!isVersionAtLeast(version, OLDEST_TESTED_VERSION)) {
    const text = `Version ${version}, messages up to ${limit}; Cairn is tested with ${OLDEST_TESTED_VERSION} and newer.`;
    const remedy = 'Install a newer nats-server.';
    return finding('nats', address, 'warning', text, remedy);
  }
  return finding('nats', address, 'ok', `Version ${version}, messages up to ${limit}.`);
}

/** Compares the greetings of clustered servers, by address, to find missing routes. */
export function checkRoutes(greetings: ReadonlyMap<string, Greeting>): Finding[] {
  return [...greetings.keys()].sort().flatMap((address) => {
    const { server_id: id, cluster, version, connect_urls: own } = greetings.get(address)!;
    const others = [...greetings.values()].filter(
      (other) => cluster !== undefined && other.cluster === cluster && other.server_id !== id,
    );
    const known = new Set(others.flatMap((other) => other.connect_urls ?? []));
    const missing = [...known].filter((url) => !own?.includes(url)).sort();
    const found: Finding[] = [];
    if (missing.length > 0) {
      const text = `It has no route to ${missing.join(', ')}${own ? '' : ', or sets no_advertise'}. Every server needs a direct route to every other server.`;
      found.push(finding('routes', address, 'warning', text, problemTable.ROUTE_DOWN.nextStep));
    }
    // With no_advertise, the cluster's name is the only sign of other servers.
    if (cluster !== undefined && !isVersionAtLeast(version, OLDEST_CLUSTERED_VERSION)) {
      const text = `Version ${version} can keep sending requests to a lost server for half a minute or more.`;
      const remedy = `Install nats-server ${OLDEST_CLUSTERED_VERSION} or newer on all clustered servers.`;
      found.push(finding('nats', address, 'warning', text, remedy));
    }
    return found;
  });
}

const DAY_MS = 86_400_000;

interface ExpiringCredential extends Expiry {
  readonly subject: string;
}

/** Returns no finding for a credential that never expires. */
export function checkExpiry(
  { subject, what, expiresMs, remedy }: ExpiringCredential,
  nowMs: number,
  effect = 'no orderer or client can connect',
): Finding[] {
  if (expiresMs === Number.POSITIVE_INFINITY) return [];
  const days = Math.floor((expiresMs - nowMs) / DAY_MS);
  const day = dayOf(expiresMs);
  const text = `${what} expires on ${day}, in ${formatCount(days, 'day')}`;
  const expired = `${what} expired on ${day}: ${effect} with it.`;
  if (days < 0) return [finding('expiry', subject, 'problem', expired, remedy)];
  const soon = `${text}. After that, ${effect} with it.`;
  if (days < EXPIRY_WARNING_DAYS) return [finding('expiry', subject, 'warning', soon, remedy)];
  return [finding('expiry', subject, 'ok', `${text}.`)];
}

export function examineOwnExpiry(config: OrdererConfig): Finding[] {
  const { name: subject, nats } = config;
  const { certFile } = nats.tls ?? {};
  const login = {
    subject,
    what: `The NATS login in ${nats.credentialsFile}`,
    expiresMs: credentialsExpireMs(natsLoginOf(config)),
    remedy:
      'Extend the expiry ("nsc edit user --name NAME --expiry 1y"), replace the file ("nsc generate creds --name NAME"), and restart the orderer.',
  };
  const certificate = {
    subject,
    what: `The client certificate ${certFile}`,
    expiresMs:
      certFile === undefined ? Number.POSITIVE_INFINITY : certificateFileExpiresMs(certFile),
    remedy: 'Renew the file. The orderer rereads it the next time it connects.',
  };
  return [login, certificate].flatMap((each) => checkExpiry(each, Date.now()));
}

const CONNECT_TIMEOUT_MS = 2_000;

export async function examineLogin(
  config: OrdererConfig,
  channels: readonly string[],
  signal: AbortSignal,
): Promise<Finding[]> {
  const rejections: string[] = [];
  try {
    const bus = await connectNatsBus({
      servers: config.nats.servers,
      credentials: natsLoginOf(config),
      name: `cairn-${config.name}-doctor`,
      inboxPrefix: inboxPrefixOf(config.name),
      ...(config.nats.tls !== undefined && { tls: config.nats.tls }),
      connectTimeoutMs: CONNECT_TIMEOUT_MS,
      signal,
      onError: (text) => rejections.push(text),
    });
    try {
      const permissions = await examinePermissions(bus, config, channels, rejections);
      return [finding('login', config.name, 'ok', 'NATS accepts its login.'), permissions];
    } finally {
      await bus.close();
    }
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    const users =
      'Copy the users that "cairn init" wrote (nats/users.conf) to the server, and reload it. In operator mode, issue new credentials from nats/permissions.tsv.';
    return [finding('login', config.name, 'problem', error.message, loginRemedy(error, users))];
  }
}

/** `rejections` is the advice for a login that was rejected for a reason other than expiry. */
export function loginRemedy({ code, message }: CairnError, rejections: string): string {
  if (/expired/.test(message)) {
    return 'Renew it: see "expiry" above, and CairnCertificateExpires in docs/operations/alerts.md.';
  }
  const isLogin = code === 'NOT_AUTHENTICATED' || code === 'NOT_ALLOWED';
  return isLogin ? rejections : 'See the findings about the NATS servers.';
}

/** Placeholder names that no real orderer uses. */
const PLACEHOLDER_NAME = 'nobody';
const OTHER_PLACEHOLDER_NAME = 'somebody-else';
const EMPTY_PAYLOAD = new Uint8Array(0);

/**
 * Returns sample subjects that an orderer needs access to. The publish subjects have no
 * subscribers.
 */
function probeSubjectsOf({ prefix, name }: OrdererConfig, channels: readonly string[]) {
  const subjects = subjectsOf(prefix);
  // An orderer has the same permissions in all channels.
  const examples = channels.length === 0 ? ['mychannel'] : channels;
  return {
    publish: [
      subjects.heartbeat({ to: PLACEHOLDER_NAME, from: name }),
      ...examples.flatMap((channel) => [
        subjects.raft({ channel, to: PLACEHOLDER_NAME, from: name }),
        subjects.infoFrom(channel, PLACEHOLDER_NAME),
      ]),
    ],
    subscribe: [
      subjects.heartbeatFor(name),
      '$SRV.PING.cairn',
      ...examples.flatMap((channel) => [
        subjects.raftFor(channel, name),
        subjects.infoFrom(channel, name),
        subjects.submitTo(channel, name),
        ...['submit', 'batch', 'fetch', 'deliver', 'transaction', 'info'].map(
          (verb) => `${prefix}.${channel}.${verb}`,
        ),
      ]),
    ],
  };
}

async function examinePermissions(
  bus: Bus,
  config: OrdererConfig,
  channels: readonly string[],
  rejections: readonly string[],
): Promise<Finding> {
  const { publish, subscribe } = probeSubjectsOf(config, channels);
  for (const subject of subscribe) bus.subscribe(subject, () => {}).close();
  for (const subject of publish) bus.publish(subject, EMPTY_PAYLOAD);
  const hears = await roundTrip(bus);
  const denied = rejections.map((text) => text.replace(/^permissions violation: /, '')).join(', ');
  bus.publish(
    subjectsOf(config.prefix).heartbeat({ to: PLACEHOLDER_NAME, from: OTHER_PLACEHOLDER_NAME }),
    EMPTY_PAYLOAD,
  );
  await roundTrip(bus);
  if (!hears) {
    const text = `It receives no messages on its own inbox (${inboxPrefixOf(config.name)}.>).`;
    const remedy = 'Allow it to subscribe to its inbox and to publish to _INBOX.>.';
    return finding('permissions', config.name, 'problem', text, remedy);
  }
  if (denied !== '') {
    const text = `The server denies permissions that an orderer needs: ${denied}.`;
    const remedy =
      'Grant it the orderer permissions that "cairn init" writes to nats/users.conf and nats/permissions.tsv.';
    return finding('permissions', config.name, 'problem', text, remedy);
  }
  if (rejections.length === 0) {
    const text = 'The server allows it to publish under the names of other orderers.';
    const remedy = 'Give every orderer its own login and permissions, as in nats/users.conf.';
    return finding('permissions', config.name, 'warning', text, remedy);
  }
  const text = 'It has orderer permissions, restricted to its own name.';
  return finding('permissions', config.name, 'ok', text);
}

const ROUND_TRIP_TIMEOUT_MS = 2_000;
const LATE_ERROR_WAIT_MS = 25;

/**
 * Sends a message to this connection's own inbox and waits for it. The server sends any permission
 * errors for earlier messages first, but the NATS library reports those errors slightly later, so
 * this function waits a little longer.
 */
async function roundTrip(bus: Bus): Promise<boolean> {
  const inbox = bus.createInbox();
  const heard = new Promise<true>((resolve) => {
    const subscription = bus.subscribe(inbox, () => {
      subscription.close();
      resolve(true);
    });
  });
  bus.publish(inbox, EMPTY_PAYLOAD);
  bus.flush();
  const isHeard = await Promise.race([heard, sleep(ROUND_TRIP_TIMEOUT_MS, false)]);
  await sleep(LATE_ERROR_WAIT_MS);
  return isHeard;
}
