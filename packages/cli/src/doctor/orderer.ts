/**
 * Checks the files, data directory and listeners of an orderer on this machine. Nothing is
 * modified, but the data directory is briefly locked if no orderer is using it.
 */
import { constants } from 'node:fs';
import { get as getHttp } from 'node:http';
import { get as getHttps } from 'node:https';
import { json } from 'node:stream/consumers';
import { fetchReadiness, publicKeyOf, type Readiness, readStore, tryBind } from '@cairn/cluster';
import { loadOrdererConfig, natsLoginOf, type OrdererConfig } from '@cairn/daemon/config';
import { Certificate, CertificateError } from '@cairn/http/certificate';
import type { ReadinessCode } from '@cairn/orderer';
import { accessErrorOf } from '@cairn/platform/files';
import { freeBytesAt } from '@cairn/platform/free-space';
import { describeFailure, formatBytes, SettingsError, systemReason } from '@cairn/toolkit';
import { defaultSubjectPrefix, expiryWarnings } from '@cairn/transport';
import { z } from 'zod';
import { urlOf } from '../terminal/present.ts';
import { type Diagnosis, type Finding, finding } from './finding.ts';
import { nearestExistingPath } from './startup.ts';

/** Checks the configuration and keys. `config` is null if the orderer could not start. */
export function examineOrdererFiles(path: string, environment: NodeJS.ProcessEnv) {
  try {
    const config = loadOrdererConfig(path, environment);
    // The orderer parses its credentials file only when it connects.
    natsLoginOf(config);
    const findings = [
      examinePrefix(path, config),
      examineKeys(config),
      ...examineCertificate(config.name, config.http.tls),
    ];
    return { config, findings };
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error;
    const isKey = error.code.startsWith('SEED_');
    const remedy = isKey
      ? 'Give this process its own key files, readable only by its user. A lost signing key cannot be recovered.'
      : 'Fix the file or the environment variable. All settings are listed in docs/reference/configuration.md.';
    const check = isKey ? 'keys' : 'configuration';
    return { config: null, findings: [finding(check, path, 'problem', error.message, remedy)] };
  }
}

/**
 * Checks the case of the subject prefix. A difference is only a warning, because every release has
 * accepted any case and the prefix may be intentional.
 */
function examinePrefix(path: string, { name, prefix }: OrdererConfig): Finding {
  const isTypo = prefix !== defaultSubjectPrefix && prefix.toLowerCase() === defaultSubjectPrefix;
  if (!isTypo) return finding('configuration', name, 'ok', `${path} is complete.`);
  const message = `Its subject prefix is "${prefix}". NATS subjects are case-sensitive, so it cannot communicate with orderers and clients that use "${defaultSubjectPrefix}".`;
  const remedy = `Fix "prefix" in ${path}, unless all orderers and clients use this spelling.`;
  return finding('configuration', name, 'warning', message, remedy);
}

export function examineCertificate(name: string, tls: OrdererConfig['http']['tls']): Finding[] {
  if (tls === undefined) return [];
  const remedy = 'Replace the files in "http.tls". A running orderer reads them within 10 seconds.';
  try {
    const { expiresMs, defects } = new Certificate(tls);
    const what = `The HTTPS certificate ${tls.certFile}`;
    const [warning] = expiryWarnings([{ what, expiresMs, remedy: '' }], Date.now());
    const found = defects.map(({ isBroken, reason }) =>
      finding('keys', name, isBroken ? 'problem' : 'warning', `${what} ${reason}.`, remedy),
    );
    // The defects already report an expired certificate, if clients depend on it.
    if (warning !== undefined && (expiresMs > Date.now() || found.length === 0)) {
      found.push(finding('keys', name, 'warning', warning.trim(), remedy));
    }
    return found.length > 0 ? found : [finding('keys', name, 'ok', `${what} matches its key.`)];
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    return [finding('keys', name, 'problem', error.message, remedy)];
  }
}

export async function examineTokens(name: string, usersFile?: string): Promise<Finding[]> {
  if (usersFile === undefined) return [];
  const { findTokenWarnings, HttpUsers } = await import('@cairn/gateway');
  const remedy =
    'See docs/operations/access.md. A running orderer reads the files again by itself.';
  const problems = await HttpUsers.problemsOf(usersFile);
  const warnings = findTokenWarnings(usersFile);
  return [
    ...problems.map((message) => finding('configuration', name, 'problem', message, remedy)),
    ...warnings.map((message) => finding('configuration', name, 'warning', message, remedy)),
  ];
}

function examineKeys({ name, keys, nats }: OrdererConfig): Finding {
  const signing = publicKeyOf(keys.signingSeedFile);
  const { loginSeedFile: login } = keys;
  if (login === undefined && nats.credentialsFile === undefined) {
    const text =
      'It logs in to NATS without a key, so any client of the NATS server can use the subjects of this orderer.';
    const remedy =
      'Configure a login ("keys.loginSeedFile") and the permissions that "cairn init" writes.';
    return finding('keys', name, 'warning', text, remedy);
  }
  if (login === undefined) {
    const text = `It signs as ${signing} and logs in with ${nats.credentialsFile}.`;
    return finding('keys', name, 'ok', text);
  }
  if (publicKeyOf(login) === signing) {
    const text =
      'The login key is also the signing key, so a NATS server could make it sign arbitrary bytes.';
    const remedy =
      'Create a separate login key. The signing key is recorded in its channels and must stay the same.';
    return finding('keys', name, 'warning', text, remedy);
  }
  return finding('keys', name, 'ok', `It signs as ${signing}; the login has its own key.`);
}

/** `isInUse` is true if a running orderer has locked the directory. */
export async function examineData(
  { name: orderer, directory }: Pick<OrdererConfig, 'name' | 'directory'>,
  expected: readonly string[],
): Promise<{ findings: Finding[]; isInUse: boolean }> {
  const present = nearestExistingPath(directory);
  const denial = accessErrorOf(present, constants.R_OK | constants.W_OK | constants.X_OK);
  const space = checkFreeSpace(orderer, present, freeBytesAt(present));
  const report = (...diagnosis: Diagnosis) => ({
    findings: [finding('data', orderer, ...diagnosis), space],
    isInUse: false,
  });
  if (denial !== null) {
    const reason = systemReason(denial);
    const isThere = present === directory;
    const message = isThere
      ? `${directory} cannot be written: ${reason}.`
      : `${directory} cannot be created: ${reason} in ${present}.`;
    const remedy = isThere
      ? 'Make sure that its volume is not read-only, and that the directory and its files belong to the user that runs the orderer.'
      : 'Create it, owned by the user that runs the orderer.';
    return report('problem', message, remedy);
  }
  try {
    const held = await readStore(directory, (store) => store.channels().map(({ name }) => name));
    const missing = expected.filter((channel) => !held?.includes(channel));
    if (missing.length > 0) {
      const text = `${directory} does not hold ${missing.join(', ')}: this orderer has lost its data, or the volume is not mounted.`;
      const remedy =
        'Mount its volume. If the data is permanently lost, start the orderer anyway: it fetches the blocks from the other members, provided that a majority of the voters still has its data.';
      return report('problem', text, remedy);
    }
    if (present !== directory)
      return report('ok', `${directory} will be created at the first start.`);
    if (held?.length)
      return report('ok', `${directory} holds ${held.join(', ')}; no orderer is using it.`);
    return report('ok', `${directory} holds no channel. Create one with "cairn channel create".`);
  } catch (error) {
    const { code, message } = describeFailure(error);
    if (code === 'DATA_DIRECTORY_IN_USE') {
      return { ...report('ok', `${directory} is in use by a running orderer.`), isInUse: true };
    }
    const remedy =
      code === 'STORE_TOO_NEW'
        ? 'Start the newer version of Cairn that wrote it.'
        : 'Keep a copy of the directory, check the disk, and see docs/operations/troubleshooting.md.';
    return report('problem', message, remedy);
  }
}

const FREE_BYTES_MIN = 256 * 1024 ** 2;
const FREE_BYTES_RECOMMENDED = 2 * 1024 ** 3;

export function checkFreeSpace(orderer: string, directory: string, freeBytes: number): Finding {
  const free = `${formatBytes(freeBytes)} are free at ${directory}`;
  if (freeBytes < FREE_BYTES_MIN) {
    const text = `Only ${free}. The orderer rejects transactions when free space falls below its reserve.`;
    const remedy = 'Free up space or enlarge the disk. The orderer resumes automatically.';
    return finding('disk', orderer, 'problem', text, remedy);
  }
  if (freeBytes < FREE_BYTES_RECOMMENDED) {
    const remedy =
      'Free up space before it runs out, or prune old blocks (see docs/operations/archive.md).';
    return finding('disk', orderer, 'warning', `Only ${free}.`, remedy);
  }
  return finding('disk', orderer, 'ok', `${free}.`);
}

const REQUEST_TIMEOUT_MS = 2_000;

const versionSchema = z.object({ name: z.string() });

/** Reports `/readyz` if the orderer is running, and otherwise checks that its ports are free. */
export async function examineListeners(
  config: OrdererConfig,
  isWithdrawn: (channel: string) => boolean,
  isDataInUse: boolean,
): Promise<Finding[]> {
  const { name, http, operations } = config;
  const base = urlOf(connectableHost(operations.host), operations.port);
  const version = await fetch(`${base}/version`, {
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  })
    .then((response) => response.json())
    .catch(() => null);
  const isRunning = versionSchema.safeParse(version).data?.name === name;
  const readiness = isRunning ? await fetchReadiness(base) : null;
  if (readiness !== null) {
    return [...checkReadiness(name, readiness, isWithdrawn), ...(await examineAccess(config))];
  }
  const ports = Object.entries({ http, operations });
  return await Promise.all(
    ports.map(([setting, address]) =>
      examinePort(name, setting, address, isRunning || isDataInUse),
    ),
  );
}

/** Accepts any certificate, because the request goes to a local address and carries no secret. */
const probe = (url: string): Promise<{ status?: number | undefined; body?: unknown }> =>
  new Promise((resolve) => {
    const get = url.startsWith('https:') ? getHttps : getHttp;
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    get(url, { signal, agent: false, rejectUnauthorized: false }, (response) => {
      const status = response.statusCode;
      json(response).then(
        (body) => resolve({ status, body }),
        () => resolve({ status }),
      );
    }).on('error', () => resolve({}));
  });

const authRejectionSchema = z.object({ code: z.literal('AUTH_UNAVAILABLE') });

/**
 * Reports a REST API that rejects everyone, or that other machines can use without a token. Queries
 * the running orderer, whose user may be unable to read a file that this process can read.
 */
export async function examineAccess({
  name,
  http: { host, port },
}: Pick<OrdererConfig, 'name' | 'http'>): Promise<Finding[]> {
  if (port === 0) return [];
  // The running orderer may have been started with other settings, so try both schemes.
  const urls = [false, true].map((isSecure) => urlOf(connectableHost(host), port, isSecure));
  const probeAll = (path: string) => Promise.all(urls.map((url) => probe(`${url}${path}`)));
  if (
    (await probeAll('/healthz')).some(({ body }) => authRejectionSchema.safeParse(body).success)
  ) {
    const text = 'Its REST API is closed, because it cannot use its users file or access file.';
    const remedy =
      "The orderer's log has the cause. Fix the content, owner or mode of the file. No restart is needed.";
    return [finding('access', name, 'problem', text, remedy)];
  }
  if (/^(127\..*|::1|localhost)$/.test(host)) return [];
  if (!(await probeAll('/v1/channels')).some(({ status }) => status === 200)) return [];
  const message = `The REST API listens on ${host} and needs no token, so every machine that reaches port ${port} can submit.`;
  const remedy =
    'Create a user with "cairn user add NAME --http", or set "http.host" to 127.0.0.1.';
  return [finding('access', name, 'warning', message, remedy)];
}

/** Returns the address at which to reach a listener: loopback if it listens on all addresses. */
function connectableHost(host: string): string {
  if (host === '0.0.0.0') return '127.0.0.1';
  return host === '::' ? '::1' : host;
}

const remedies: Readonly<Record<ReadinessCode, string>> = {
  STOPPING: 'Wait until it has exited, then start it.',
  DISCONNECTED: 'See the NATS findings. The orderer reconnects automatically.',
  NOT_FOUNDED:
    'If the channel has a leader, wait a few seconds for it to send the genesis block. Otherwise, see the findings about the channel.',
  DISK_FULL: 'Free up space or enlarge the disk. The orderer resumes automatically.',
  NO_CONSENT: 'To take part, run "cairn channel join" with the genesis block of the channel.',
  NOT_MEMBER: 'Add it to the channel with "cairn member add".',
  NOT_OPEN: 'Wait a moment. If the problem persists, check the end of its log.',
  CHANNEL_FAILED: 'Keep its "evidence" directory and compare the members with "cairn verify".',
  CHANNEL_FORKED: 'See the findings about the channel.',
  NO_LEADER: 'See the findings about the channel.',
  BLOCK_REJECTED: 'Read CairnBlocksRefused in docs/operations/alerts.md.',
  CATCHING_UP: 'Wait for it to catch up.',
  DATA_UNVERIFIED: 'Wait until it has checked and repaired its blocks.',
};

/** An orderer from another release can report a code that this release does not know. */
const remedyOf = (code = ''): string =>
  remedies[code as ReadinessCode] ?? 'Check the end of its log.';

/** Skips NO_LEADER, which is only a symptom. The channel findings that follow report its cause. */
export function checkReadiness(
  name: string,
  { ready, channels, ...own }: Readiness,
  isWithdrawn: (channel: string) => boolean,
): Finding[] {
  if (ready) return [finding('readiness', name, 'ok', 'It is running and ready.')];
  if (own.problem != null) {
    return [finding('readiness', name, 'warning', own.problem, remedyOf(own.code))];
  }
  const found = channels.flatMap(({ channel, problem, code = '' }) => {
    if (problem === null || code === 'NO_LEADER') return [];
    if (code === 'NO_CONSENT' && isWithdrawn(channel))
      return [finding('readiness', `${name}, ${channel}`, 'ok', 'You have withdrawn from it.')];
    const state = code === 'CATCHING_UP' || code === 'NO_CONSENT' ? 'warning' : 'problem';
    return [finding('readiness', `${name}, ${channel}`, state, problem, remedyOf(code))];
  });
  const waits = finding('readiness', name, 'ok', 'It is running and waiting for a leader.');
  return found.length > 0 ? found : [waits];
}

async function examinePort(
  name: string,
  setting: string,
  { host, port }: OrdererConfig['operations'],
  isRunning: boolean,
): Promise<Finding> {
  const bound = await tryBind(port, host);
  const subject = `${name}, ${setting}`;
  if (port === 0) return finding('ports', subject, 'ok', 'Any free port is used.');
  if (typeof bound === 'number') {
    const text = `Port ${port} is free; the orderer is not running here.`;
    return finding('ports', subject, 'ok', text);
  }
  if (bound.code === 'EADDRINUSE' && isRunning) {
    const text = `Port ${port} on ${host} is in use, probably by ${name}, which is running but did not respond within ${REQUEST_TIMEOUT_MS / 1000} s.`;
    const remedy = "Check the orderer's log and the machine's load, and run this command again.";
    return finding('ports', subject, 'problem', text, remedy);
  }
  if (bound.code === 'EADDRINUSE') {
    const text = `Port ${port} on ${host} is in use by another process.`;
    const remedy = `Stop that process, or set another "${setting}.port".`;
    return finding('ports', subject, 'problem', text, remedy);
  }
  const text = `Cannot listen on ${host}:${port}: ${systemReason(bound)}.`;
  const remedy = `Check "${setting}.host" and "${setting}.port".`;
  return finding('ports', subject, 'problem', text, remedy);
}
