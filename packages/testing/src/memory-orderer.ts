/** Runs the only voter of the initial channels in this process, and the members of later channels. */
import { setImmediate, setTimeout } from 'node:timers';
import {
  decodeGenesis,
  encodeKey,
  genesisBlock,
  initialConfig,
  isName,
  type OrdererName,
  orThrow,
  type Policies,
  parseChannelName,
  parseOrdererName,
} from '@cairn/ledger';
import { Orderer } from '@cairn/orderer';
import { type Clock, nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { defaultSubjectPrefix } from '@cairn/transport';
import type { MemoryBroker } from './memory/broker.ts';
import { MemoryDisk } from './memory/disk.ts';

const FIRST_ORDERER = parseOrdererName('orderer1');
const MEBIBYTE = 1024 * 1024;

const limits = {
  queue: { transactionsMax: 100_000, bytesMax: 64 * MEBIBYTE },
  pipeline: { blocksInFlightMax: 3, bytesInFlightMax: 4 * MEBIBYTE },
  clockSkewMsMax: 10_000,
  deliverStreamsMax: 1_000,
  diskReserveBytes: 0,
};

export interface MemoryOrderer {
  /** The genesis block of the first channel. */
  readonly genesis: Uint8Array;
  /** Starts other members, until `stop`. Leaves invalid input for the client to reject. */
  startMembers(members: unknown): void;
  stop(): void;
}

export async function startMemoryOrderer(
  broker: MemoryBroker,
  names: readonly string[],
  policies: Policies = {},
): Promise<MemoryOrderer> {
  const channels = names.map(parseChannelName);
  const lifetime = new AbortController();
  const clock = backgroundClock(lifetime.signal);
  const first = startOrderer(FIRST_ORDERER, broker, clock);
  const running = new Map([[`${FIRST_ORDERER}`, first]]);
  const { orderer, key } = first;
  const members = [{ name: FIRST_ORDERER, key, role: 'voter' as const }];
  const blocks = channels.map((channel) => {
    const definition = { channel, createdMs: clock.wallMs(), members, policies };
    const config = initialConfig(definition, () => orderer.identity.directory);
    return genesisBlock(config, nodeCrypto).bytes;
  });
  for (const bytes of blocks) {
    await new Promise<void>((done) =>
      orderer.begin(orThrow(decodeGenesis(nodeCrypto, bytes)), done),
    );
  }
  // A sole voter elects itself as soon as its vote is on disk.
  while (!orderer.channels.every(({ isLeader }) => isLeader)) await new Promise(setImmediate);
  return {
    genesis: blocks[0]!,
    startMembers(wanted) {
      if (!Array.isArray(wanted) || lifetime.signal.aborted) return;
      for (const member of wanted) {
        const name: unknown = member?.name ?? member;
        if (typeof name !== 'string' || !isName(name) || running.has(name)) continue;
        running.set(name, startOrderer(parseOrdererName(name), broker, clock));
      }
    },
    // The data is discarded, so a graceful shutdown would only slow tests down.
    stop() {
      lifetime.abort();
      for (const { bus } of running.values()) void bus.close();
    },
  };
}

function startOrderer(name: OrdererName, broker: MemoryBroker, clock: Clock) {
  const bus = broker.connect({ name });
  const signer = nodeCrypto.createSigner(realRandom.bytes(32));
  const disk = new MemoryDisk({ schedule: clock.soon });
  const identity = { name, prefix: defaultSubjectPrefix, version: '0.0.0', signer };
  const ports = { clock, random: realRandom, bus, memberBus: bus, disk };
  const orderer = new Orderer({ ...identity, crypto: nodeCrypto, limits }, ports);
  orderer.open();
  return { orderer, bus, key: encodeKey(signer.publicKey) };
}

/**
 * Returns a clock whose timers do not keep the process alive, and do not fire once `stopped` is
 * aborted.
 */
function backgroundClock(stopped: AbortSignal): Clock {
  const unlessStopped = (callback: () => void) => () => stopped.aborted || callback();
  return {
    ...realClock,
    after(delayMs, callback) {
      const timer = setTimeout(unlessStopped(callback), delayMs).unref();
      return { cancel: () => timer.close() };
    },
    soon: (callback) => void setImmediate(unlessStopped(callback)),
  };
}
