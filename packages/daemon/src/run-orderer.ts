/**
 * Runs an orderer as a process, with real disk and network ports and its HTTP listeners.
 *
 * Startup locks the data directory, starts the operations listener, checks and opens the data file,
 * connects to NATS, starts the REST API, and opens the channels. Shutdown transfers leadership,
 * replies to pending submissions, and then closes the listeners, the NATS connections and the disk.
 * A fatal error exits immediately, because nothing may be acknowledged after it.
 */

import { join } from 'node:path';
import type { RunningGateway } from '@cairn/gateway';
import type { RunningServer } from '@cairn/http';
import {
  decodeSeed,
  directoryOfKey,
  encodeKey,
  type KeyPair,
  orThrow,
  toHex,
  utf8,
} from '@cairn/ledger';
import { countReason, type Logger, Orderer } from '@cairn/orderer';
import { StartError } from '@cairn/orderer/errors';
import { createHostReadings, expiriesOf, Metrics } from '@cairn/orderer/metrics';
import type { ArchiveSettings, Ports } from '@cairn/orderer/ports';
import { keepFreedMemory, nodeCrypto, readInput, realClock, realRandom } from '@cairn/platform';
import { writeFile } from '@cairn/platform/files';
import { fastestCrypto } from '@cairn/platform/sodium';
import { version } from '@cairn/platform/version';
import {
  dataSetAsideMs,
  deriveDirectoryId,
  type FileDisk,
  openDataDirectory,
  StoreError,
} from '@cairn/store';
import { genesisIn, readSeedFile } from '@cairn/toolkit';
import {
  CLOCK_SKEW_MS_MAX,
  connectNatsBus,
  inboxPrefixOf,
  type PooledBus,
  warnOfExpiries,
} from '@cairn/transport';
import { OnlineBackups } from './backups.ts';
import { keepMsOf, natsLoginOf, type OrdererConfig } from './config.ts';
import { tuneEngine } from './engine.ts';
import { handlerFailures } from './handler-failures.ts';
import { HttpArchive } from './http-archive.ts';
import { type ProcessContext, startGateway, startOperations } from './listeners.ts';
import { createLog } from './log.ts';
import { NatsProblem } from './nats-problem.ts';
import { returnToServer, sortLocalServerFirst } from './preferred-server.ts';
import { Progress } from './progress.ts';
import { RepeatedLines } from './repeated-lines.ts';
import { SignatureThreads } from './signature-threads.ts';
import { killSoon } from './stuck-process.ts';

const CONNECT_TIMEOUT_MS = 10_000;

export interface RunningOrderer {
  readonly httpPort: number;
  readonly operationsPort: number;
  /** Reopens the log file and the access log after an external rotation. */
  reopenLog(): void;
  /** Shuts down gracefully, and resolves when everything is closed. */
  stop(): Promise<void>;
}

export interface RunOptions {
  /**
   * Must terminate the process. After `WRITE_STALLED` that takes SIGKILL, because `process.exit`
   * waits for the stalled write.
   */
  readonly fatal: (error: Error) => void;
  /** Cancels the data file check at startup. `runOrderer` then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Lets tests prune blocks after seconds instead of hours. */
  readonly pruning?: Pick<ArchiveSettings, 'keepMs' | 'durableAfterMs'>;
}

/** Rejects with an error whose message includes a remedy, such as a `StartError`. */
export async function runOrderer(
  config: OrdererConfig,
  options: RunOptions,
): Promise<RunningOrderer> {
  tuneEngine();
  keepFreedMemory();
  const log = createLog(config);
  const logger = log.channelLog(null);
  const fatal = (error: Error): void => {
    const code = 'code' in error && typeof error.code === 'string' ? error.code : 'INTERNAL';
    const isStuck = code === 'WRITE_STALLED';
    if (isStuck) killSoon();
    logger.error({ code }, error.message);
    const exit = (): void => {
      log.flush();
      options.fatal(error);
    };
    if (!isStuck) return exit();
    // Close the connections first. The process may be unable to exit until the disk responds, and
    // its connections would stay open for that long.
    void Promise.allSettled([closeListeners(), memberBus?.close(), bus?.close()]).then(exit);
  };
  let bus: PooledBus | null = null;
  let memberBus: PooledBus | null = null;
  let orderer: Orderer | null = null;
  let disk: FileDisk | null = null;
  let operations: RunningServer | null = null;
  let gateway: RunningGateway | null = null;
  const signatures = new SignatureThreads();
  const seed = orThrow(decodeSeed(readSeedFile(config.keys.signingSeedFile)));
  const signer = fastestCrypto().createSigner(seed);
  const [metrics, nats] = [new Metrics(), new NatsProblem(logger)];
  const state = { check: null, running: null };
  const context: ProcessContext = { config, metrics, log, logger, nats, state };
  const closeListeners = () => Promise.all([gateway?.close(), operations?.close()]);
  const close = async (): Promise<void> => {
    // Open channels may still have pending writes.
    await new Promise<void>((resolve) => (orderer === null ? resolve() : orderer.stop(resolve)));
    await signatures.close();
    await closeListeners();
    await memberBus?.close();
    await bus?.close();
    await disk?.close();
  };
  try {
    // Start listening only after the lock is taken, so that a second process reports the locked
    // directory rather than a busy port.
    const onLocked = async (): Promise<void> => {
      operations ??= await startOperations(context);
    };
    disk = await openDisk(context, signer, { fatal, onLocked, signal: options.signal });
    const onFailure = handlerFailures({ log: logger, fatal, clock: realClock });
    const servers = await sortLocalServerFirst(config.nats.servers);
    bus = await connect(context, servers, 'clients', onFailure);
    memberBus = await connect(context, servers, 'members', onFailure);
    const resources = { servers, disk, bus, memberBus, signatures, signer };
    orderer = createOrderer(context, resources, options.pruning);
    gateway = await startGateway(context, orderer, bus, disk);
    openChannels(config, orderer, logger);
    returnToServer(servers[0]!, [bus, memberBus], orderer, logger).catch(onFailure);
  } catch (error) {
    await close();
    throw error;
  }
  let stopped: Promise<void> | null = null;
  const stop = async (): Promise<void> => {
    logger.info({}, 'Stopping: transferring leadership');
    await close();
    logger.info({}, 'Stopped');
    log.flush();
  };
  return {
    httpPort: gateway.port,
    operationsPort: operations!.port,
    reopenLog: () => {
      log.reopen();
      gateway.reloadFiles();
    },
    stop: () => (stopped ??= stop()),
  };
}

async function openDisk(
  { config: { directory, fullCheck = false, trustDiskSync }, state, logger: log }: ProcessContext,
  signer: KeyPair,
  options: Pick<Parameters<typeof openDataDirectory>[0], 'fatal' | 'onLocked' | 'signal'>,
): Promise<FileDisk> {
  const check = new Progress('Checking the data file', log);
  const onCheckProgress = (doneBytes: number, totalBytes: number): void => {
    state.check = check;
    check.update(doneBytes, totalBytes);
  };
  let [isOpen, hasSkippedPages] = [false, false];
  const onBoundedCheck = (): void => {
    hasSkippedPages = true;
  };
  // Only a start can salvage the file. The next one checks every page, so this exit cannot repeat.
  const onUnreadablePage = (message: string): void => {
    if (isOpen && hasSkippedPages)
      options.fatal(new StoreError('RESTART_NEEDED', `${message} ${RESTART_MESSAGE}`));
  };
  const onPrefetchError = (error: unknown): void =>
    log.warn(
      {},
      `A prefetch thread has failed, so reads of old blocks may delay ordering: ${error}`,
    );
  const callbacks = { onCheckProgress, onBoundedCheck, onUnreadablePage, onPrefetchError };
  try {
    const disk = await openDataDirectory(
      { ...options, directory, fullCheck, trustDiskSync, ...callbacks },
      {
        setAside: ({ error, path, isSalvaged, isRenumbered }) =>
          log.error(
            { code: 'DATA_DAMAGED' },
            `${error.message} It was kept as ${path}. ${isRenumbered ? RENUMBERED_MESSAGE : isSalvaged ? SALVAGED_MESSAGE : EMPTIED_MESSAGE} ${KEEP_FILE_ADVICE}`,
          ),
        logLost: ({ message }) =>
          log.error({ code: 'DATA_DAMAGED' }, `${message} ${LOG_LOST_MESSAGE}`),
        warn: (message) => log.warn({}, message),
        migrated: () => log.info({}, MIGRATED_MESSAGE),
        wallMs: () => realClock.wallMs(),
        numbers: () => ({
          known: directoryOfKey(encodeKey(signer.publicKey)),
          fresh: deriveDirectoryId(realRandom.bytes(8)),
        }),
      },
    );
    state.check = null;
    check.finish();
    isOpen = true;
    if (hasSkippedPages) log.info({}, BOUNDED_CHECK_MESSAGE);
    if (fullCheck) log.info({}, FULL_CHECK_MESSAGE);
    return disk;
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    const code = error.code === 'DATA_DIRECTORY_IN_USE' ? error.code : 'DATA_DAMAGED';
    throw new StartError(code, error.message, { cause: error });
  }
}

const BOUNDED_CHECK_MESSAGE =
  'The previous run did not stop cleanly. Only the newest pages of the data file needed a check.';
const FULL_CHECK_MESSAGE = 'Every page of the data file was checked, as requested.';
const RESTART_MESSAGE = 'Start the orderer again. It then checks the whole file and repairs it.';
const MIGRATED_MESSAGE =
  'The data directory was written by an earlier release of Cairn and was migrated. All blocks are kept.';
const SALVAGED_MESSAGE = 'Its intact records were copied to a new data file.';
const RENUMBERED_MESSAGE = `${SALVAGED_MESSAGE} The latest write may be missing, so this orderer rejoins its channels as a new node. A channel that has no quorum without it needs "cairn recover".`;
const LOG_LOST_MESSAGE =
  'This orderer keeps its other blocks, and rejoins its channels as a new node. A channel that has no quorum without it needs "cairn recover".';
const EMPTIED_MESSAGE =
  'This orderer starts with an empty data file and replicates its channels from the other members, if there are any.';
const KEEP_FILE_ADVICE =
  'Keep the damaged file, because it may hold the only copy of some blocks. See "Delete a damaged file" in docs/operations/recover.md.';

/** The monitoring of NATS shows the names of the connections, so they keep their released form. */
const CONNECTION_SUFFIXES = { clients: 'doors', members: 'members' } as const;

function connect(
  { config, metrics, nats }: ProcessContext,
  servers: readonly string[],
  purpose: keyof typeof CONNECTION_SUFFIXES,
  onFailure: (error: unknown) => void,
): Promise<PooledBus> {
  return connectNatsBus({
    servers,
    keepsOrder: true,
    credentials: natsLoginOf(config),
    name: `cairn-${config.name}-${CONNECTION_SUFFIXES[purpose]}`,
    inboxPrefix: inboxPrefixOf(config.name),
    ...(config.nats.tls !== undefined && { tls: config.nats.tls }),
    // A broadcast to the members must not be echoed to its sender.
    noEcho: purpose === 'members',
    patchesLibrary: true,
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
    onDropped: (reason) => countReason(metrics.busDropped, reason),
    onError: (text) => nats.reportError(text, realClock.monotonicMs()),
    onConnection: (problem) => nats.report(purpose, problem),
    onFailure,
  });
}

interface OrdererResources extends Pick<Ports, 'bus' | 'memberBus' | 'signatures'> {
  readonly servers: readonly string[];
  readonly disk: FileDisk;
  readonly signer: KeyPair;
}

function createOrderer(
  { config, metrics, log, logger }: ProcessContext,
  { servers, disk, signer, ...ports }: OrdererResources,
  pruning: RunOptions['pruning'],
): Orderer {
  const { limits, directory } = config;
  const repeatedLines = new RepeatedLines(logger, realClock);
  const orderer = new Orderer(
    {
      name: config.name,
      site: config.site,
      operators: config.operators,
      prefix: config.prefix,
      version,
      crypto: fastestCrypto(),
      signer,
      dataLostMs: dataSetAsideMs(directory),
      backups: new OnlineBackups(directory, limits.diskReserveBytes, disk, logger),
      sizeLimitMessage: () => disk.sizeLimitMessage(),
      archive: {
        addresses: config.archive,
        keepMs: config.keep === undefined ? null : keepMsOf(config.keep),
        ...pruning,
      },
      limits: {
        ...limits,
        queue: { transactionsMax: limits.queueTransactionsMax, bytesMax: limits.queueBytesMax },
        pipeline: limits,
        clockSkewMsMax: CLOCK_SKEW_MS_MAX,
      },
    },
    { ...ports, clock: realClock, random: realRandom, disk, archive: new HttpArchive() },
    {
      logOf: (channel) => repeatedLines.filter(channel, log.channelLog(channel)),
      channelObserver: (channel) => metrics.channelObserver(channel),
      channelLeft: (channel) => metrics.forget(channel),
      storeObserver: metrics.storeObserver,
      ticked: (lateMs) => metrics.eventLoopLag.recordLag(lateMs),
      keepEvidence: (channel, reason, ...blocks) =>
        keepEvidence(directory, `${channel}-${reason}`, 'block', Buffer.concat(blocks)),
      keepContradiction: (channel, text) =>
        keepEvidence(directory, `${channel}-contradiction`, 'txt', utf8(text)),
    },
  );
  const nats = { ...config.nats, servers };
  const surroundings = createHostReadings(directory, natsLoginOf(config), nats, disk.limitBytes);
  metrics.watch(orderer, ports.bus, surroundings);
  warnOfExpiries(
    () => expiriesOf(surroundings),
    (sentence) => logger.warn({ code: 'EXPIRES' }, sentence),
  );
  return orderer;
}

/** Saves evidence of a protocol violation or a fork for later investigation. */
function keepEvidence(
  directory: string,
  about: string,
  extension: string,
  bytes: Uint8Array,
): void {
  const name = `${about}-${toHex(nodeCrypto.sha256(bytes)).slice(0, 16)}.${extension}`;
  writeFile(join(directory, 'evidence', name), bytes);
}

/** Opens the stored channels. The configuration only pins their expected genesis blocks. */
function openChannels(config: OrdererConfig, orderer: Orderer, log: Logger): void {
  const pins = config.channels.map(({ name, genesis }) => ({
    name,
    genesis: new Uint8Array(genesisIn(readInput(genesis))),
  }));
  orderer.open(pins);
  // Damage is logged where it is found, and does not mean that a volume is missing.
  const hasDamage =
    orderer.unopened.length + orderer.store.unreadable.length > 0 ||
    dataSetAsideMs(config.directory) !== null;
  for (const { name } of orderer.consent.withdrawn) {
    const text = `This orderer has withdrawn from ${name}, and keeps its blocks. To resume, run "cairn channel join"`;
    log.info({}, text);
  }
  if (orderer.store.channels().length === 0 && !hasDamage) {
    const text =
      config.operators === undefined
        ? 'This data directory holds no channel. If this orderer is a member of a channel, it will replicate the channel from the other members. If a volume is missing, mount it. Only a new cluster needs "cairn channel create"'
        : 'This data directory holds no channel. This orderer will replicate the channels in its "channels" setting. Any other channel needs "cairn channel join". If a volume is missing, mount it';
    log.warn({ code: 'NOT_FOUNDED' }, text);
  }
}
