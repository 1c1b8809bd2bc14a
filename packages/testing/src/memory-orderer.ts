/** Runs one orderer in this process, as the only voter of its channels. */
import { setImmediate, setTimeout } from 'node:timers';
import {
  decodeGenesis,
  encodeKey,
  genesisBlock,
  initialConfig,
  orThrow,
  parseChannelName,
  parseOrdererName,
} from '@cairn/ledger';
import { Orderer } from '@cairn/orderer';
import { type Clock, nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { defaultSubjectPrefix } from '@cairn/transport';
import type { MemoryBroker } from './memory/broker.ts';
import { MemoryDisk } from './memory/disk.ts';

const ORDERER_NAME = parseOrdererName('orderer1');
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
  /** The subjects on which clients submit transactions. */
  readonly submissionSubjects: readonly string[];
  stop(): void;
}

export async function startMemoryOrderer(
  broker: MemoryBroker,
  names: readonly string[],
): Promise<MemoryOrderer> {
  const channels = names.map(parseChannelName);
  const lifetime = new AbortController();
  const clock = backgroundClock(lifetime.signal);
  const bus = broker.connect({ name: ORDERER_NAME });
  const signer = nodeCrypto.createSigner(realRandom.bytes(32));
  const disk = new MemoryDisk({ schedule: clock.soon });
  const identity = { name: ORDERER_NAME, prefix: defaultSubjectPrefix, version: '0.0.0', signer };
  const ports = { clock, random: realRandom, bus, memberBus: bus, disk };
  const orderer = new Orderer({ ...identity, crypto: nodeCrypto, limits }, ports);
  orderer.open();
  const members = [
    { name: ORDERER_NAME, key: encodeKey(signer.publicKey), role: 'voter' as const },
  ];
  const blocks = channels.map((channel) => {
    const definition = { channel, createdMs: clock.wallMs(), members };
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
  const { subjects } = orderer;
  return {
    genesis: blocks[0]!,
    submissionSubjects: channels.flatMap((channel) => [
      ...[subjects.batch(channel), subjects.batchTo(channel, ORDERER_NAME)],
      ...[subjects.submit(channel), subjects.submitTo(channel, ORDERER_NAME)],
    ]),
    // The data is discarded, so a graceful shutdown would only slow tests down.
    stop() {
      lifetime.abort();
      void bus.close();
    },
  };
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
