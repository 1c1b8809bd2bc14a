/**
 * `cairn fabric`: a front, at which the peers of a Hyperledger Fabric network order through Cairn as at an orderer of their own.
 *
 * It has the certificates of such an orderer and keeps only blocks, which it derives again if they are lost.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { authorFile, clusterDirectoryAt, knownChannels, withProcessLock } from '@cairn/cluster';
import type { BlockSigner, Cairn } from '@cairn/fabric';
import { logLevels, nameSchema } from '@cairn/orderer/settings';
import { keepFreedMemory, troubleOf } from '@cairn/platform';
import type { FolderLock } from '@cairn/store';
import {
  readFileOrFail,
  unavailable,
  untilInterrupted,
  usageError,
  writeFileAtomically,
} from '@cairn/toolkit';
import { CairnError, cairnError, certificatesExpireMs, warnOfEndings } from '@cairn/transport';
import { stringify } from 'yaml';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../command.ts';
import { withConnection } from '../connection.ts';
import { connectionOptions, list, option, text, wholeNumber } from '../options.ts';
import { tick } from '../present.ts';
import { createChannels } from './channel/create.ts';

const { json: _, ...connection } = connectionOptions;

const port = (description: string, value: number) =>
  option(wholeNumber(0, 65_535).default(value), description);

const schema = z.object({
  action: option(z.enum(['serve', 'copy']).default('serve'), 'What to do: serve, copy', {
    positional: true,
  }),
  channel: option(nameSchema.optional(), 'For copy: the channel', {
    alias: 'c',
    words: 'channels',
  }),
  from: text('For copy: HOST:PORT of an old orderer, or of another front, that has the blocks'),
  fromCa: text('For copy: authority of its certificate (PEM file)'),
  fromName: text('For copy: the name in its certificate, if that is not the HOST of --from'),
  mspId: option(
    z.string().min(1).default('OrdererMSP'),
    'MSP id of the organisation of this orderer',
  ),
  mspDir: text('Folder with signcerts and keystore of this orderer, as in LocalMSPDir'),
  tlsDir: text('Folder with server.crt and server.key'),
  clientCa: option(
    list.optional(),
    "Clients need a certificate from one of these authorities (PEM files), or from one of the channels' organisations",
  ),
  host: option(z.string().min(1).default('127.0.0.1'), 'Address to listen on'),
  port: port('Port for peers and applications', 7050),
  adminPort: port('Port for osnadmin', 7053),
  adminCa: option(
    list.optional(),
    'Authorities whose certificates osnadmin needs (PEM files); without them, it has no port',
  ),
  operationsPort: port('Port of /metrics and /healthz', 9443),
  join: option(
    list.optional(),
    'Join these channels: blocks with a configuration, as for osnadmin',
  ),
  blocksDir: text('Folder for blocks; default: fabric/PORT in the state directory'),
  author: text('Sign for Cairn as this author: a file with a signing seed, or a user in --dir'),
  logLevel: option(z.enum(logLevels).default('info'), 'Least severe log lines to write'),
  ...connection,
});

/** Long enough for other fronts that start at the same time. */
const CREATION_PATIENCE_MS = 60_000;
/** The largest that fits into a block of Cairn. */
const TRANSACTION_BYTES_MAX = 655_000;

type Input = z.output<typeof schema>;

/** What peers know an orderer by. */
interface Identity {
  readonly signer: BlockSigner;
  readonly cert: Buffer;
  readonly key: Buffer;
  /** Of the certificate that signs blocks. */
  readonly signingCert: Buffer;
  readonly servername?: string;
}

const filesIn = (directory: string): readonly Buffer[] =>
  readdirSync(directory)
    .filter((each) => !each.startsWith('.'))
    .map((name) => readFileOrFail(join(directory, name)));

/** A renewal leaves the old key beside the new one. Peers would refuse whatever another key signs. */
function keyOf(cert: Buffer, keys: readonly Buffer[], directory: string): Buffer {
  const found = keys.find((key) => {
    try {
      return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key));
    } catch {
      return false;
    }
  });
  if (found !== undefined) return found;
  throw usageError(
    `${directory} must have a certificate and the key that belongs to it, in PEM and without a password.`,
  );
}

async function run(input: Input, session: Session): Promise<Result> {
  const { mspDir, tlsDir } = input;
  const author = input.author && authorFile(clusterDirectoryAt(input.dir), input.author);
  if (mspDir === undefined || tlsDir === undefined) {
    throw usageError(
      '--msp-dir and --tls-dir are missing: the certificates that peers know this orderer by.',
    );
  }
  // Loaded only here: no other command needs it.
  const { createSigner, Refused } = await import('@cairn/fabric');
  const cert = readFileOrFail(join(tlsDir, 'server.crt'));
  const key = keyOf(cert, [readFileOrFail(join(tlsDir, 'server.key'))], tlsDir);
  const [signingCert, ...others] = filesIn(join(mspDir, 'signcerts'));
  if (signingCert === undefined || others.length > 0) {
    throw usageError(`${join(mspDir, 'signcerts')} must have one file.`);
  }
  const signingKey = keyOf(signingCert, filesIn(join(mspDir, 'keystore')), mspDir);
  const signer = createSigner(input.mspId, signingCert, signingKey);
  const { fromName: servername } = input;
  const identity = { cert, key, signingCert, signer, ...(servername && { servername }) };
  return withConnection(input, session, async ({ client, cluster }) => {
    const cairn: Cairn = {
      async info(name) {
        if (cluster === null || input.action !== 'serve') return client.info(name);
        // A channel is known here before its orderers have it, so another front may still be creating it.
        const isKnown = knownChannels(clusterDirectoryAt(input.dir)).includes(name);
        const found = isKnown ? await client.info(name).catch(() => null) : null;
        if (found !== null) return found;
        await createMissing(name, input, session);
        return client.info(name);
      },
      channel: (name, choice) => client.channel(name, { ...choice, author }),
    };
    const work = input.action === 'copy' ? copy : serve;
    const lock = await lockBlocks(input);
    try {
      return await work(input, session, identity, cairn);
    } catch (error) {
      throw error instanceof Refused ? usageError(error.message) : error;
    } finally {
      await lock.release();
    }
  });
}

/** For a newcomer with a local cluster, one command is enough. */
async function createMissing(name: string, input: Input, session: Session): Promise<void> {
  const clusterDir = clusterDirectoryAt(input.dir);
  const create = async (): Promise<void> => {
    if (knownChannels(clusterDir).includes(name)) return;
    const file = clusterDir.definition(name);
    const batch = { maxTransactionBytes: TRANSACTION_BYTES_MAX };
    if (!existsSync(file)) writeFileAtomically(file, stringify({ channel: name, batch }));
    await createChannels({ ...input, file, json: false }, session);
  };
  // Two fronts that start at once would make two channels.
  await withProcessLock(clusterDir, create, { patienceMs: CREATION_PATIENCE_MS });
}

const blocksIn = ({ blocksDir, dir, port }: Input): string =>
  blocksDir ?? join(clusterDirectoryAt(dir).directory, 'fabric', `${port}`);

/** Two processes that write the same blocks damage them. */
async function lockBlocks(input: Input): Promise<FolderLock> {
  const { lockFolder } = await import('@cairn/store');
  const directory = blocksIn(input);
  // Copying a channel does not disturb a front that serves others. No channel has a name with a dot first.
  const folder = input.action === 'copy' ? join('.lock', `${input.channel}`) : '.lock';
  const lock = await lockFolder(join(directory, folder), 0);
  if (!('pid' in lock)) return lock;
  const message = `Process ${lock.pid} uses the blocks in ${directory}: stop it, or choose another folder with --blocks-dir.`;
  throw unavailable('IN_USE', message);
}

async function copy(
  input: Input,
  _: Session,
  { signer, ...tls }: Identity,
  cairn: Cairn,
): Promise<Result> {
  const { channel, from: source, fromCa } = input;
  if (channel === undefined || source === undefined || fromCa === undefined) {
    throw usageError('copy needs --channel, --from and --from-ca.');
  }
  const { Front } = await import('@cairn/fabric');
  const log = { info: () => {}, warn: () => {}, error: () => {} };
  const front = new Front({ directory: blocksIn(input), signer, cairn, logOf: () => log });
  const from = { source, tls: { ...tls, ca: readFileOrFail(fromCa) } };
  const height = await front.copy(channel, from).catch((error: unknown) => {
    const { cause, text } = troubleOf(error);
    if (cause === 'other' || error instanceof CairnError) throw error;
    throw cairnError('NO_ANSWER', { message: `${source} cannot be read: ${text}.` }, error);
  });
  front.close();
  return { text: `${tick} ${channel} has ${height} blocks here` };
}

async function serve(
  input: Input,
  session: Session,
  { signer, cert, key, signingCert }: Identity,
  cairn: Cairn,
): Promise<Result> {
  const { host, clientCa, adminCa } = input;
  const expiresMs = {
    tls: certificatesExpireMs(`${cert}`),
    signing: certificatesExpireMs(`${signingCert}`),
  };
  const [{ serveFront }, { createLog }, { tuneEngine }] = await Promise.all([
    import('@cairn/fabric'),
    import('@cairn/orderer/log'),
    import('@cairn/orderer/engine'),
  ]);
  // A front passes on large buffers for weeks, as an orderer does.
  tuneEngine();
  keepFreedMemory();
  const processLog = createLog({ name: 'fabric', log: { level: input.logLevel } });
  const running = await serveFront({
    ...{ directory: blocksIn(input), signer, cairn },
    join: (input.join ?? []).map((path) => ({ path, bytes: readFileOrFail(path) })),
    logOf: (channel) => processLog.channelLog(channel),
    listen: { host, port: input.port },
    tls: { cert, key, clientAuthorities: clientCa?.map(readFileOrFail) },
    admin: adminCa
      ? { host, port: input.adminPort, clientAuthorities: adminCa.map(readFileOrFail) }
      : null,
    operations: { host, port: input.operationsPort },
    expiresMs,
  });
  const log = processLog.channelLog(null);
  const remedy = 'Renew it, and restart this front.';
  const endings = [
    { what: 'The certificate in --tls-dir', expiresMs: expiresMs.tls, remedy },
    { what: 'The certificate in --msp-dir', expiresMs: expiresMs.signing, remedy },
  ];
  warnOfEndings(
    () => endings,
    (sentence) => log.warn({ code: 'EXPIRES' }, sentence),
  );
  log.info({ host, port: running.port }, 'Serving Fabric');
  await untilInterrupted(session.signal);
  await running.close();
  processLog.flush();
  return {};
}

export const fabricCommand = defineCommand({
  name: 'fabric',
  summary: 'Serve the peers of a Fabric network, in place of its orderer',
  examples: [
    [
      'cairn fabric --msp-dir orderer/msp --tls-dir orderer/tls --join mychannel.block',
      'for the local cluster, on port 7050, until SIGTERM or Ctrl-C',
    ],
    [
      'cairn fabric --msp-dir orderer/msp --tls-dir orderer/tls --admin-ca orderer/tls/ca.crt',
      'osnadmin says which channels it joins',
    ],
    [
      'cairn fabric copy -c mychannel --from 127.0.0.1:7050 --from-ca orderer/tls/ca.crt --msp-dir orderer/msp --tls-dir orderer/tls',
      'the blocks of a channel that is moved from etcdraft',
    ],
  ],
  handlesInterrupt: true,
  schema,
  run,
});
