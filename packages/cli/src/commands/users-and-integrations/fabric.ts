/**
 * `cairn fabric`: runs the Fabric adapter, which Hyperledger Fabric peers use as their orderer.
 *
 * The adapter uses a Fabric orderer's certificates. It stores only blocks, which it can derive
 * again if they are lost.
 */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import {
  authorFile,
  clusterDirectoryAt,
  knownChannels,
  publicKeyOf,
  readConfirmedState,
  withProcessLock,
} from '@cairn/cluster';
import { logLevels } from '@cairn/daemon/config';
import type { BlockSigner, Cairn } from '@cairn/fabric';
import type { Policies } from '@cairn/ledger';
import { classifyError, keepFreedMemory } from '@cairn/platform';
import { makeDirectory, writeFile } from '@cairn/platform/files';
import type { FolderLock } from '@cairn/platform/lock';
import {
  formatCount,
  nameSchema,
  readFileOrFail,
  unavailable,
  unlessInterrupted,
  untilInterrupted,
  usageError,
} from '@cairn/toolkit';
import { CairnError, cairnError, certificatesExpireMs, warnOfExpiries } from '@cairn/transport';
import { stringify } from 'yaml';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../../framework/command.ts';
import { confirm } from '../../framework/confirm.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  argument,
  connectionOptions,
  hostsOption,
  list,
  option,
  outputDirectory,
  text,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { tick } from '../../terminal/present.ts';
import { changeOptions, outOption, withPolicies } from '../orderers-and-channels/channel/change.ts';
import { createChannels } from '../orderers-and-channels/channel/create.ts';

const { json: _, ...connection } = connectionOptions;

const port = (description: string, value: number) =>
  option(wholeNumber(0, 65_535).default(value), description);

const schema = z.object({
  action: argument(
    z.enum(['serve', 'copy', 'upgrade']).default('serve'),
    'Action: serve, copy or upgrade',
  ),
  channel: option(nameSchema.optional(), 'Channel', {
    alias: 'c',
    words: 'channels',
  }),
  from: text('Address of the Fabric orderer or adapter that has the blocks', {
    valueName: 'HOST:PORT',
  }),
  fromCa: text('CA certificate for --from (PEM file)', { valueName: 'FILE' }),
  fromName: text('Server name in the certificate, if it differs from the host in --from'),
  mspId: option(z.string().min(1).default('OrdererMSP'), "MSP id of this orderer's organization"),
  mspDir: text("Directory with this orderer's signcerts and keystore, like LocalMSPDir"),
  tlsDir: text('Directory with server.crt and server.key'),
  clientCa: option(
    list.optional(),
    'Require client certificates from one of these CAs (PEM files) or from an organization in the channels',
    { valueName: 'FILES' },
  ),
  host: option(z.string().min(1).default('127.0.0.1'), 'Address to listen on'),
  port: port('Port for peers and applications', 7050),
  adminPort: port('Port for osnadmin', 7053),
  adminCa: option(
    list.optional(),
    'CAs for osnadmin client certificates (PEM files); if omitted, the admin port is disabled',
    { valueName: 'FILES' },
  ),
  operationsPort: port('Port for /metrics and /healthz', 9443),
  hosts: hostsOption,
  join: option(
    list.optional(),
    'Join the channels defined by these config block files, as osnadmin does',
    { valueName: 'FILES' },
  ),
  blocksDir: option(
    outputDirectory.optional(),
    'Directory for blocks; default: fabric/PORT in the cluster directory',
  ),
  author: text('Sign Cairn transactions as this author: a signing seed file, or a user in --dir'),
  yes: toggle('Skip the confirmation prompt', { alias: 'y' }),
  signWith: changeOptions.signWith,
  out: outOption,
  logLevel: option(z.enum(logLevels).default('info'), 'Minimum log level'),
  ...connection,
});

/** How long to wait for another adapter that is creating the channel at the same time. */
const CHANNEL_CREATION_TIMEOUT_MS = 60_000;
/** The largest transaction that fits in a Cairn block. */
const TRANSACTION_BYTES_MAX = 655_000;

type Input = z.output<typeof schema>;

/** The credentials that identify this orderer to peers. */
interface Identity {
  readonly signer: BlockSigner;
  readonly cert: Buffer;
  readonly key: Buffer;
  /** The certificate of the key that signs blocks. */
  readonly signingCert: Buffer;
  /** The public key of --author. */
  readonly authorKey: string | undefined;
}

const filesIn = (directory: string): readonly Buffer[] =>
  readdirSync(directory)
    .filter((each) => !each.startsWith('.'))
    .map((name) => readFileOrFail(join(directory, name)));

/**
 * Finds the private key for a certificate. Renewal leaves the old key next to the new one, and
 * peers would reject blocks signed with the wrong key.
 */
function findPrivateKey(cert: Buffer, keys: readonly Buffer[], directory: string): Buffer {
  const found = keys.find((key) => {
    try {
      return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key));
    } catch {
      return false;
    }
  });
  if (found !== undefined) return found;
  throw usageError(
    `${directory} must contain a certificate and its private key, in unencrypted PEM format. No key there matches the certificate.`,
  );
}

/**
 * Records in the Cairn channel's settings that adapters must use the newest rule for deriving
 * Fabric blocks.
 */
async function upgrade(input: Input, session: Session): Promise<Result> {
  const { channel, yes, out } = input;
  if (channel === undefined) throw usageError('upgrade requires --channel.');
  const { newestRule, START_RECORD_ID } = await import('@cairn/fabric');
  const done = ({ fabricAdapters }: Policies, verb = 'uses'): Result => ({
    text: `${tick} ${channel} ${verb} derivation rule ${fabricAdapters?.rule}, so you can enable the capability V3_0.`,
  });
  const isUpgraded = ({ fabricAdapters }: Policies): boolean =>
    (fabricAdapters?.rule ?? 1) >= newestRule.rule;
  const { policies } = await withConnection(input, session, async (connection) => {
    const reader = connection.client.channel(channel);
    if ((await reader.transaction(START_RECORD_ID)).state !== 'committed') {
      throw usageError(`No Fabric adapter has joined ${channel}, so there is nothing to upgrade.`);
    }
    return (await readConfirmedState(channel, connection)).config;
  });
  if (isUpgraded(policies)) return done(policies, 'already uses');
  const loss = `Adapters and other readers from releases before ${newestRule.release} will permanently stop reading ${channel}.`;
  if (out === undefined) await confirm(session, { loss, word: channel, yes });
  const next = (before: Policies): Policies =>
    isUpgraded(before) ? before : { ...before, fabricAdapters: newestRule };
  const change = { ...input, channel, action: 'add', json: false } as const;
  return withPolicies(change, session, next, done).catch((error: unknown) => {
    // A leader from an older release does not know this setting, and reports only a parse error.
    if (error instanceof CairnError && error.message.includes('unknown field "fabricAdapters"')) {
      error.message = `The orderers of ${channel} are too old for this change. Upgrade them to Cairn ${newestRule.release} or later first.`;
    }
    throw error;
  });
}

async function runAdapter(input: Input, session: Session): Promise<Result> {
  const { mspDir, tlsDir } = input;
  const author = input.author && authorFile(clusterDirectoryAt(input.dir), input.author);
  if (mspDir === undefined || tlsDir === undefined) {
    throw usageError(
      '--msp-dir and --tls-dir are required: they hold the certificates that identify this orderer to peers.',
    );
  }
  const { createSigner } = await import('@cairn/fabric');
  const cert = readFileOrFail(join(tlsDir, 'server.crt'));
  const key = findPrivateKey(cert, [readFileOrFail(join(tlsDir, 'server.key'))], tlsDir);
  const [signingCert, ...others] = filesIn(join(mspDir, 'signcerts'));
  if (signingCert === undefined || others.length > 0) {
    throw usageError(`${join(mspDir, 'signcerts')} must contain exactly one file.`);
  }
  const signingKey = findPrivateKey(signingCert, filesIn(join(mspDir, 'keystore')), mspDir);
  const signer = createSigner(input.mspId, signingCert, signingKey);
  const authorKey = author ? publicKeyOf(author) : undefined;
  const identity = { cert, key, signingCert, signer, authorKey };
  return withConnection(input, session, async ({ client, cluster }) => {
    const cairn: Cairn = {
      async info(name) {
        if (cluster === null || input.action !== 'serve') return client.info(name);
        // A channel appears in the cluster directory before the orderers serve it, so another
        // adapter may still be creating the channel.
        const isKnown = knownChannels(clusterDirectoryAt(input.dir)).includes(name);
        const found = isKnown ? await client.info(name).catch(() => null) : null;
        if (found !== null) return found;
        await createChannelIfMissing(name, input, session);
        return client.info(name);
      },
      channel: (name, choice) => client.channel(name, { ...choice, author }),
    };
    const work = input.action === 'copy' ? copy : serve;
    const lock = await lockBlocks(input);
    return await work(input, session, identity, cairn).finally(() => lock.release());
  });
}

/**
 * Creates the channel if the local cluster does not have it, so that new users need only one
 * command.
 */
async function createChannelIfMissing(name: string, input: Input, session: Session): Promise<void> {
  const clusterDir = clusterDirectoryAt(input.dir);
  const create = async (): Promise<void> => {
    if (knownChannels(clusterDir).includes(name)) return;
    const file = clusterDir.definition(name);
    const batch = { maxTransactionBytes: TRANSACTION_BYTES_MAX };
    if (!existsSync(file)) writeFile(file, stringify({ channel: name, batch }));
    await createChannels({ ...input, file, json: false }, session);
  };
  // Take the lock, or two adapters that start together would each create a channel.
  await withProcessLock(clusterDir, create, { patienceMs: CHANNEL_CREATION_TIMEOUT_MS });
}

const blocksDirectoryOf = ({ blocksDir, dir, port }: Input): string =>
  blocksDir ?? join(clusterDirectoryAt(dir).directory, 'fabric', `${port}`);

/** Locks the block directory, because two concurrent writers would corrupt it. */
async function lockBlocks(input: Input): Promise<FolderLock> {
  const { lockFolder } = await import('@cairn/platform/lock');
  const directory = blocksDirectoryOf(input);
  makeDirectory(directory, 0o700);
  // `cairn fabric copy` locks only the channel that it copies, so it can run next to an adapter
  // that serves other channels. `.lock` cannot collide with a channel name, which never starts with
  // a dot.
  const folder = input.action === 'copy' ? join('.lock', `${input.channel}`) : '.lock';
  const lock = await lockFolder(join(directory, folder), 0);
  if (!('pid' in lock)) return lock;
  const message = `Process ${lock.pid} is using the blocks in ${directory}. Stop it, or choose another directory with --blocks-dir.`;
  throw unavailable('IN_USE', message);
}

async function copy(
  input: Input,
  { signal }: Session,
  { signer, cert, key }: Identity,
  cairn: Cairn,
): Promise<Result> {
  const { channel, from: source, fromCa, fromName: servername } = input;
  if (channel === undefined || source === undefined || fromCa === undefined) {
    throw usageError('copy requires --channel, --from and --from-ca.');
  }
  const { Adapter } = await import('@cairn/fabric');
  const log = { info: () => {}, warn: () => {}, error: () => {} };
  const adapter = new Adapter({
    directory: blocksDirectoryOf(input),
    signer,
    cairn,
    logOf: () => log,
  });
  const tls = { cert, key, ca: readFileOrFail(fromCa), ...(servername && { servername }) };
  const height = await adapter.copy(channel, { source, signal, tls }).catch((error: unknown) => {
    const { cause, text } = classifyError(error);
    if (cause === 'other' || error instanceof CairnError) throw error;
    throw cairnError('NO_ANSWER', { message: `${source} cannot be read: ${text}.` }, error);
  });
  adapter.close();
  return {
    text: `${tick} ${channel} has ${formatCount(height, 'block')} here. The adapter derives all later blocks from Cairn.`,
  };
}

async function serve(
  input: Input,
  session: Session,
  { signer, authorKey, cert, key, signingCert }: Identity,
  cairn: Cairn,
): Promise<Result> {
  const { host, clientCa, adminCa } = input;
  const expiresMs = {
    tls: certificatesExpireMs(`${cert}`),
    signing: certificatesExpireMs(`${signingCert}`),
  };
  const { serveAdapter } = await import('@cairn/fabric');
  const { createLog } = await import('@cairn/daemon/log');
  const { tuneEngine } = await import('@cairn/daemon/engine');
  // Use an orderer's V8 settings, because the adapter is also long-running and handles large
  // buffers.
  tuneEngine();
  keepFreedMemory();
  const processLog = createLog({ name: 'fabric', log: { level: input.logLevel } });
  const running = await serveAdapter({
    directory: blocksDirectoryOf(input),
    signer,
    authorKey,
    cairn,
    join: (input.join ?? []).map((path) => ({ path, bytes: readFileOrFail(path) })),
    logOf: (channel) => processLog.channelLog(channel),
    listen: { host, port: input.port },
    tls: { cert, key, clientAuthorities: clientCa?.map(readFileOrFail) },
    admin: adminCa
      ? { host, port: input.adminPort, clientAuthorities: adminCa.map(readFileOrFail) }
      : null,
    operations: { host, port: input.operationsPort, hosts: input.hosts },
    expiresMs,
  });
  const log = processLog.channelLog(null);
  const remedy = 'Renew it and restart the adapter.';
  const endings = [
    { what: 'The certificate in --tls-dir', expiresMs: expiresMs.tls, remedy },
    { what: 'The certificate in --msp-dir', expiresMs: expiresMs.signing, remedy },
  ];
  warnOfExpiries(
    () => endings,
    (sentence) => log.warn({ code: 'EXPIRES' }, sentence),
  );
  log.info({ host, port: running.port }, 'Serving Fabric');
  await untilInterrupted(session.signal);
  await running.close();
  processLog.flush();
  return {};
}

/** The port also names the default directory for blocks. */
const adapter = ['mspId', 'mspDir', 'tlsDir', 'blocksDir', 'port', 'author'] as const;
const listenerOptionNames = [
  'clientCa',
  'host',
  'adminPort',
  'adminCa',
  'operationsPort',
  'hosts',
] as const;

export const fabricCommand = defineCommand({
  name: 'fabric',
  summary: 'Act as the orderer for a Hyperledger Fabric network',
  actions: {
    serve: 'Serve Fabric peers and applications (the default action)',
    copy: 'Copy the blocks of a channel from a Fabric orderer or adapter',
    upgrade: 'Permanently lock out older adapters and readers, so that a channel can enable V3_0',
  },
  examples: {
    'cairn fabric --msp-dir orderer/msp --tls-dir orderer/tls --join mychannel.block':
      'serve peers from the local cluster on port 7050, until SIGTERM or Ctrl-C',
    'cairn fabric --msp-dir orderer/msp --tls-dir orderer/tls --admin-ca orderer/tls/ca.crt':
      'let osnadmin choose the channels to join',
    'cairn fabric copy -c mychannel --from 127.0.0.1:7050 --from-ca orderer/tls/ca.crt --msp-dir orderer/msp --tls-dir orderer/tls':
      'copy the blocks of a channel that is migrating from etcdraft',
    'cairn fabric upgrade -c mychannel': 'stop older adapters, so that the channel can enable V3_0',
  },
  handlesInterrupt: true,
  schema,
  modes: {
    serve: [...adapter, ...listenerOptionNames, 'join', 'logLevel'],
    copy: [...adapter, 'channel', 'from', 'fromCa', 'fromName'],
    upgrade: ['channel', 'yes', 'signWith', 'out'],
  },
  async run(input, session) {
    // Imported lazily, because no other command needs it.
    const { Rejected } = await import('@cairn/fabric');
    const work =
      input.action === 'upgrade'
        ? unlessInterrupted(session.signal, upgrade(input, session))
        : runAdapter(input, session);
    return work.catch((error: unknown) => {
      throw error instanceof Rejected ? usageError(error.message) : error;
    });
  },
});
