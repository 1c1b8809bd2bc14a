/** Real orderers and a cluster directory, on the in-memory bus and disk and in virtual time. */
import { readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import {
  type Administration,
  type ChangeInput,
  changeMembers,
  clusterDirectoryAt,
  createChannel,
  createConnection,
  generateMissingKeys,
  keyOf,
  loadSigners,
  readConfirmedState,
  setChannelsListed,
  writeClusterFile,
} from '@cairn/cluster';
import { decodeSeed, orThrow, parseOrdererName } from '@cairn/ledger';
import { Orderer } from '@cairn/orderer';
import { type Clock, nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { subjectsOf } from '@cairn/transport';
import { onTestFinished, vi } from 'vitest';
import { temporaryFolder } from '../support/folder.ts';
import { MemoryBroker, MemoryDisk } from '../support/memory.ts';

const MEBIBYTE = 1024 * 1024;
const limits = {
  queue: { transactionsMax: 1_000, bytesMax: 64 * MEBIBYTE },
  pipeline: { blocksInFlightMax: 3, bytesInFlightMax: 4 * MEBIBYTE },
  clockSkewMsMax: 10_000,
  deliverStreamsMax: 10,
  diskReserveBytes: 0,
};

function virtualClock(stopped?: AbortSignal): Clock {
  const after: Clock['after'] = (delayMs, callback) => {
    const timer = setTimeout(() => stopped?.aborted || callback(), delayMs);
    return { cancel: () => clearTimeout(timer) };
  };
  const soon: Clock['soon'] = (callback) => void after(0, callback);
  return {
    ...realClock,
    wallMs: () => Date.now(),
    monotonicMs: () => performance.now(),
    after,
    soon,
  };
}

export const elapse = (delayMs = 0) => new Promise<void>((done) => setTimeout(done, delayMs));

/** Runs `work` against the orderers `a` to `d`, and advances time until it ends. */
export async function withVirtualCluster(work: (cluster: VirtualCluster) => Promise<void>) {
  const original = { ...realClock };
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] });
  Object.assign(realClock, virtualClock());
  const sleep = vi.spyOn(timers, 'setTimeout').mockImplementation(elapse);
  syncBuiltinESMExports();
  let isDone = false;
  onTestFinished(() => {
    isDone = true;
    Object.assign(realClock, original);
    sleep.mockRestore();
    syncBuiltinESMExports();
    vi.useRealTimers();
  });
  const working = work(new VirtualCluster());
  void Promise.allSettled([working]).then(() => {
    isDone = true;
  });
  while (!isDone) await vi.advanceTimersByTimeAsync(100);
  await working;
}

const NAMES = ['a', 'b', 'c', 'd'];

export class VirtualCluster {
  readonly clusterDir = clusterDirectoryAt(temporaryFolder());
  /** The progress messages and warnings of all commands. */
  readonly notes: string[] = [];
  oneWayMs = 1;
  readonly #disks = new Map(
    NAMES.map((name) => [name, new MemoryDisk({ schedule: realClock.soon })]),
  );
  readonly #kills = new Map<string, () => void>();
  readonly #broker = new MemoryBroker({
    schedule: (deliver) => void realClock.after(this.oneWayMs, deliver),
    setTimer: realClock.after,
    nowMs: realClock.monotonicMs,
    // NATS prefers a nearby responder, so the orderer that returned last can get every request.
    choose: (count) => count - 1,
  });
  readonly #file = {
    ...{ nats: '', console: null, creds: '', channels: [] },
    orderers: NAMES.map((name) => ({
      name,
      pid: null,
      http: '',
      operations: '',
      data: '',
      log: '',
    })),
  };

  constructor() {
    generateMissingKeys(this.clusterDir, ['admin', ...NAMES]);
    writeClusterFile(this.clusterDir, this.#file);
    for (const name of NAMES) this.#open(name);
  }

  #open(name: string): void {
    const lifetime = new AbortController();
    const bus = this.#broker.connect({ name });
    const seed = readFileSync(this.clusterDir.signingSeed(name), 'utf8').trim();
    const identity = {
      name: parseOrdererName(name),
      prefix: 'cairn',
      version: '0.0.0',
      signer: nodeCrypto.createSigner(orThrow(decodeSeed(seed))),
    };
    // The spare orderer shares a site with the third voter.
    const site = `site-${name === 'd' ? 'c' : name}`;
    const ports = {
      clock: virtualClock(lifetime.signal),
      random: realRandom,
      bus,
      memberBus: bus,
      disk: this.#disks.get(name)!,
    };
    new Orderer({ ...identity, site, crypto: nodeCrypto, limits }, ports).open();
    this.#kills.set(name, () => {
      lifetime.abort();
      void bus.close();
    });
  }

  /** Returns once the orderer replies for its channels, even if it has found no leader. */
  async start(name: string): Promise<void> {
    this.#open(name);
    await elapse(5_000);
  }

  /** Returns once the other orderers have noticed. */
  async kill(...names: string[]): Promise<void> {
    await elapse(500);
    for (const name of names) this.#kills.get(name)!();
    await elapse(3_000);
  }

  /** Opens a new connection, as each command does. */
  connect(waitLimitMs?: number): Administration {
    const target = { servers: [], subjects: subjectsOf(), cluster: this.#file };
    const connection = createConnection(
      this.#broker.connect({ name: 'admin' }),
      this.clusterDir,
      target,
    );
    const keep = (message: string) => void this.notes.push(message);
    const { signal } = new AbortController();
    return { ...connection, observer: { signal, waitLimitMs, onProgress: keep, onWarning: keep } };
  }

  async create(channel: string, voters: readonly string[]): Promise<void> {
    const members = voters.map((name) => ({ name, role: 'voter' as const }));
    const admins = { keys: loadSigners({}, this.clusterDir).map(keyOf), required: 1 };
    await createChannel({ channel, members, policies: { admins } }, this.connect());
    await setChannelsListed(this.clusterDir, [channel], true);
    await readConfirmedState(channel, this.connect());
  }

  async changeMembers(
    channel: string,
    leaving: string[],
    joining: string[],
    input: ChangeInput & { readonly learner?: boolean } = {},
  ) {
    const context = this.connect();
    return await changeMembers(
      await readConfirmedState(channel, context),
      { leaving, joining },
      input,
      context,
    );
  }
}
