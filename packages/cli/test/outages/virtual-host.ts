/**
 * Runs the real CLI and real orderers in one thread, in virtual time.
 *
 * Cluster directories are real files. The clock, NATS, the orderers' disks and the process table are
 * in memory, so no command starts or signals a real orderer, or connects to one. This replaces
 * globals, so only a test file that has its own process may use it.
 */
import childProcess, { ChildProcess } from 'node:child_process';
import fs, { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename, join } from 'node:path';
import timers from 'node:timers/promises';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { decodeSeed, orThrow } from '@cairn/ledger';
import { type Backups, Orderer } from '@cairn/orderer';
import { realClock } from '@cairn/platform';
import * as locks from '@cairn/platform/lock';
import { fastestCrypto } from '@cairn/platform/sodium';
import { version } from '@cairn/platform/version';
import * as store from '@cairn/store';
import { MemoryBroker, MemoryDisk } from '@cairn/test/support/memory';
import { World } from '@cairn/test/support/world';
import { readSeedFile } from '@cairn/toolkit';
import * as transport from '@cairn/transport';
import { vi } from 'vitest';

export type DiskContent = Map<string, Uint8Array>;

interface VirtualProcess {
  readonly name: string;
  orderer?: Orderer;
  bus?: ReturnType<MemoryBroker['connect']>;
}

/** The name of every connection that a command opens. */
export const COMMAND = 'command';
/** Above the largest pid of any supported system. */
const FIRST_PID = 10_000_000;
/** Rotating five keys takes hundreds of round trips, each over 2 s while everyone is slow. */
const COMMAND_MS_MAX = 2_400_000;
const EPOCH_MS = Date.now();

const limits = {
  queue: { transactionsMax: 1_000, bytesMax: 2 ** 24 },
  pipeline: { blocksInFlightMax: 3, bytesInFlightMax: 2 ** 22 },
  clockSkewMsMax: 10_000,
  deliverStreamsMax: 10,
  diskReserveBytes: 0,
};

/** `drive` throws this at the step that `killCommandAt` has chosen. */
export class CommandKilled extends Error {}

const mayChangeOrderer = (subject: string, payload: transport.Payload): boolean =>
  /\.(admin|configure)\b/.test(subject) &&
  !/"step":"ask"|"dryRun":true/.test(Buffer.concat([payload].flat()).toString());

let current: VirtualHost;

function denialOf(subject: string): transport.RequestOutcome {
  const why = transport.explainDeniedRequest(subject);
  const { payload, headers } = transport.rejectionMessage('NOT_ALLOWED', why);
  const header = (name: string) => headers[name];
  return { kind: 'reply', message: { subject, payload, reply: null, header } };
}

export class VirtualHost {
  readonly world: World;
  /** The contents of each orderer's data file. */
  readonly disks = new Map<string, DiskContent>();
  readonly backups: string[] = [];
  readonly recordedBackups: string[] = [];
  /** The abandoned blocks that each orderer has saved. */
  readonly evidence = new Map<string, Uint8Array[]>();
  /** The orderers whose data a command fails to read. */
  readonly unreadable = new Set<string>();
  /** Returns how long a message takes, or null if it is lost. */
  delayMs: (from: string | null, to: string) => number | null = () => 1;
  /** Receives the first requests of each command that any member could serve. */
  respondsFirst: string | null = null;
  /** NATS denies a command's requests to the subjects that match. */
  deniedSubjects: RegExp | null = null;
  readonly #broker: MemoryBroker;
  readonly #processes = new Map<number, VirtualProcess>();
  #nextPid = FIRST_PID;
  #preferredRequests = 0;
  /** The timers and requests that the command waits for. Without any, it waits for real I/O. */
  readonly #waits = new Set<object>();
  #isWoken = false;
  /** The command is dead once this is negative. */
  #stepsLeft = Number.POSITIVE_INFINITY;
  /** Whether the command's next wait is a step. */
  #isAtStep = false;
  #kills = 0;

  /** Replaces the previous host, whose time continues. */
  constructor(seed: number) {
    this.world = new World(seed);
    if (current === undefined) replaceEnvironment();
    else this.world.runFor(Math.ceil(current.world.nowMs));
    current = this;
    this.#broker = new MemoryBroker({
      nowMs: () => this.world.nowMs,
      setTimer: (delayMs, fire) => this.world.after(delayMs, fire),
      schedule: (deliver, { from, to }) => {
        const delayMs = this.delayMs(from, to);
        if (delayMs === null) return;
        this.world.after(delayMs, () => {
          this.#isWoken ||= to === COMMAND;
          deliver();
        });
      },
      choose: (count, members) => {
        const names = members.map(({ owner }) => owner.name);
        const at = new Set(names).size > 1 ? names.indexOf(this.respondsFirst ?? '') : -1;
        return at >= 0 && this.#preferredRequests-- > 0 ? at : this.world.random.below(count);
      },
    });
  }

  /**
   * Kills the next command, which then gets no further reply or timer. Each request that can change
   * an orderer has three steps: before it is sent, before its reply, and at the next wait. The wait
   * after starting or stopping a process is a step too.
   */
  killCommandAt(step: number): void {
    this.#stepsLeft = step;
    this.#isAtStep = false;
  }

  /** Advances time until `work` has settled. */
  async drive<T>(work: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    work.then(settle, settle);
    this.#preferredRequests = 6;
    const deadlineMs = this.world.nowMs + COMMAND_MS_MAX;
    for (await new Promise(setImmediate); !isSettled; await new Promise(setImmediate)) {
      if (this.world.nowMs > deadlineMs) throw new Error('The command does not end.');
      if (this.#stepsLeft < 0) break;
      this.#isWoken = false;
      if (this.#waits.size > 0) this.world.runUntil(() => this.#isWoken, 1_000);
      else await new Promise((resolve) => setTimeout(resolve, 1));
    }
    this.#waits.clear();
    this.#stepsLeft = Number.POSITIVE_INFINITY;
    if (isSettled) return await work;
    this.#kills++;
    throw new CommandKilled();
  }

  /** Wraps a callback of the current command, so that it cannot revive the command after a kill. */
  #whileAlive<Value>(callback: (value: Value) => void): (value: Value) => void {
    const kills = this.#kills;
    return (value) => {
      if (kills === this.#kills && this.#stepsLeft >= 0) callback(value);
    };
  }

  #track<Value>(
    done: (value: Value) => void,
    begin: (done: (value: Value) => void) => { cancel(): void },
  ) {
    if (this.#isAtStep) this.#stepsLeft--;
    this.#isAtStep = false;
    if (this.#stepsLeft < 0) return { cancel: () => {} };
    const wait = {};
    this.#waits.add(wait);
    const resume = this.#whileAlive((value: Value) => {
      this.#waits.delete(wait);
      this.#isWoken = true;
      done(value);
    });
    const pending = begin(resume);
    return {
      cancel: () => {
        this.#waits.delete(wait);
        pending.cancel();
      },
    };
  }

  after(delayMs: number, callback: () => void) {
    return this.#track<void>(callback, (done) => this.world.after(delayMs, done));
  }

  connect(): transport.Bus {
    const bus = this.#broker.connect({ name: COMMAND });
    const request = bus.request.bind(bus);
    const subscribe = bus.subscribe.bind(bus);
    bus.subscribe = (subject, handle, ...rest) =>
      subscribe(subject, this.#whileAlive(handle), ...rest);
    bus.request = (subject, payload, options, callback) => {
      if (this.deniedSubjects?.test(subject)) {
        return this.#track(callback, (done) => this.world.after(1, () => done(denialOf(subject))));
      }
      const isEffect = mayChangeOrderer(subject, payload);
      // An operator's unsigned attempt only fetches a challenge, so both attempts count as one.
      const { challenge } = transport.headerNames;
      this.#isAtStep ||= isEffect && options.headers?.[challenge] === undefined;
      const receive: typeof callback = (outcome) => {
        if (isEffect && !(outcome.kind === 'reply' && outcome.message.header(challenge))) {
          this.#stepsLeft--;
          this.#isAtStep = true;
        }
        if (this.#stepsLeft >= 0) callback(outcome);
      };
      return this.#track(receive, (done) => request(subject, payload, options, done));
    };
    return bus;
  }

  get orderers(): Orderer[] {
    return [...this.#processes.values()].flatMap(({ orderer }) => orderer ?? []);
  }

  orderer(name: string): Orderer | undefined {
    return this.orderers.find((orderer) => orderer.name === name);
  }

  /** Takes the arguments of `launch`. NATS servers and consoles are only entries in the table. */
  spawn([, , record, ...words]: readonly string[]): number {
    const pid = this.#nextPid++;
    this.#isAtStep = true;
    this.#processes.set(pid, { name: basename(record!, '.json') });
    if (words.includes('orderer')) this.#startOrderer(pid, words.at(-1)!);
    return pid;
  }

  #startOrderer(pid: number, configFile: string): void {
    const { name, prefix, operators, directory, keys, channels } = loadOrdererConfig(
      configFile,
      {},
    );
    // Commands look for this file, and deleting it loses the disk.
    if (!existsSync(join(directory, 'data.mdb'))) {
      this.disks.set(name, new Map());
      mkdirSync(directory, { recursive: true });
      writeFileSync(join(directory, 'data.mdb'), '');
    }
    const clock = { ...this.world.clockOf(() => this.#processes.has(pid)), wallMs: Date.now };
    const disk = new MemoryDisk({ schedule: clock.soon }, this.disks.get(name));
    const bus = this.#broker.connect({ name });
    const crypto = fastestCrypto();
    const signer = crypto.createSigner(orThrow(decodeSeed(readSeedFile(keys.signingSeedFile))));
    const create: Backups['create'] = (_, done) =>
      done({
        path: `backup-${this.backups.push(name)}`,
        describe: () => {},
        record: () => void this.recordedBackups.push(name),
        discard: (discarded) => discarded(null),
      });
    const backups = { create, progress: null };
    const keepEvidence = (_: string, reason: string, ...blocks: Uint8Array[]) => {
      if (reason.startsWith('abandoned'))
        this.evidence.set(name, [...(this.evidence.get(name) ?? []), ...blocks]);
    };
    const orderer = new Orderer(
      { name, prefix, operators, version, crypto, signer, limits, backups },
      { clock, random: this.world.random, bus, memberBus: bus, disk },
      { keepEvidence },
    );
    Object.assign(this.#processes.get(pid)!, { orderer, bus });
    orderer.open(channels.map((pin) => ({ ...pin, genesis: readFileSync(pin.genesis) })));
  }

  signal(pid: number, signal?: string | number): true {
    const found = this.#processes.get(pid);
    if (found === undefined && pid !== process.pid) {
      throw Object.assign(new Error('No such process'), { code: 'ESRCH' });
    }
    this.#isAtStep ||= signal === 'SIGTERM';
    const exit = () => {
      this.#processes.delete(pid);
      found?.bus?.disconnect();
      void found?.bus?.close();
    };
    if (signal === 'SIGTERM' && found?.orderer) found.orderer.stop(exit);
    else if (signal === 'SIGTERM' || signal === 'SIGKILL') exit();
    return true;
  }

  kill(...names: string[]): void {
    for (const [pid, { name }] of this.#processes)
      if (names.includes(name)) this.signal(pid, 'SIGKILL');
  }

  /** Opens an orderer's disk, whether or not the orderer is running. */
  storeOf(name: string): store.Store {
    const disk = new MemoryDisk({ schedule: queueMicrotask }, this.disks.get(name));
    return store.Store.open(disk, {
      directory: () => store.deriveDirectoryId(this.world.random.bytes(8)),
    });
  }
}

function replaceEnvironment(): void {
  performance.now = () => current.world.nowMs;
  Date.now = () => EPOCH_MS + Math.floor(current.world.nowMs);
  realClock.after = (delayMs, callback) => current.after(delayMs, callback);
  realClock.soon = (callback) => void current.after(0, callback);
  process.kill = (pid, signal) => current.signal(pid, signal);
  Object.assign(timers, {
    setTimeout: (delayMs: number, value: unknown, { signal }: { signal?: AbortSignal } = {}) =>
      new Promise((resolve, reject) => {
        current.after(delayMs, () => (signal?.aborted ? reject(signal.reason) : resolve(value)));
      }),
  });
  Object.assign(childProcess, {
    spawn: (_: string, words: string[]) =>
      Object.assign(new ChildProcess(), { pid: current.spawn(words) }),
  });
  // These tests have no power failures, and run one command at a time.
  fs.fsyncSync = () => {};
  vi.spyOn(locks, 'lockFolder').mockImplementation(async (folder) => {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    return { release: async () => {} };
  });
  syncBuiltinESMExports();
  // Commands query the listeners only to see whether a process has started, which here takes no
  // time.
  globalThis.fetch = async (url) =>
    `${url}`.endsWith('/readyz')
      ? Response.json({ channels: [] })
      : new Response(`Cairn ${version},`);
  vi.spyOn(transport, 'connectNatsBus').mockImplementation(
    async () => current.connect() as transport.PooledBus,
  );
  vi.spyOn(transport, 'probeNatsServer').mockResolvedValue({
    greeting: 'INFO {}',
    certificate: null,
  });
  vi.spyOn(store, 'withLmdbDisk').mockImplementation(async ({ directory }, work) => {
    const name = basename(directory);
    if (current.orderer(name) !== undefined)
      throw new store.StoreError('DATA_DIRECTORY_IN_USE', `${directory} is in use.`, {});
    if (current.unreadable.has(name))
      throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', syscall: 'read' });
    const disk: store.Disk = new MemoryDisk({ schedule: queueMicrotask }, current.disks.get(name));
    return await work(disk as Parameters<typeof work>[0]);
  });
  vi.spyOn(store, 'renumberData').mockImplementation(async (directory) => {
    const data = current.storeOf(basename(directory));
    for (const { channelId } of data.channels()) {
      await new Promise<void>((done) => data.renumberChannel(channelId, done));
    }
  });
}
