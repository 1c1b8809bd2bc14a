/** Counts the work that a `MemoryCluster` does for each block. The counts are deterministic. */
import { utf8 } from '@cairn/ledger';
import { headerNames } from '@cairn/transport';
import { MemoryCluster, subjects } from './memory-cluster.ts';

/** A number of blocks, and their average costs, summed over the three orderers. */
export interface BlockCosts {
  readonly blocks: number;
  readonly commits: number;
  /** Frames between orderers. A multicast frame counts once. */
  readonly frames: number;
  /** Health summaries depend on time, so this is a total, and `frames` excludes it. */
  readonly healthFrames: number;
  /** The leader's signature on the block, and the voters' signatures on checkpoints. */
  readonly signatures: number;
}

const sum = (values: readonly number[]): number => values.reduce((total, each) => total + each, 0);

export class MeteredCluster extends MemoryCluster {
  readonly names: readonly string[];
  #commits = 0;
  #signatures = 0;

  /** Starts three orderers, and waits until every channel has a leader. */
  constructor(channelCount: number, seed = 1) {
    const channels = Array.from({ length: channelCount }, (_, at) => `tenant${at}`);
    super({ seed, orderers: 3, channels });
    this.names = channels;
    this.observe = () => ({ storeObserver: { persisted: () => this.#commits++ } });
    for (const node of this.nodes) {
      const { signer } = node;
      node.signer = {
        publicKey: signer.publicKey,
        agree: (publicKey) => signer.agree(publicKey),
        sign: (message) => {
          this.#signatures += 1;
          return signer.sign(message);
        },
      };
    }
    this.start();
    for (const name of channels) this.awaitLeader(name);
  }

  /** Submits one transaction, and calls `done` when its receipt arrives. */
  submit(channel: string, done: () => void = () => {}): void {
    const options = { timeoutMs: 10_000 };
    this.clientBus.request(subjects.submit(channel), utf8('x'), options, (outcome) => {
      if (outcome.kind !== 'reply') throw new Error(`${channel}: ${outcome.kind}`);
      const code = outcome.message.header(headerNames.errorCode);
      if (code !== undefined) throw new Error(`${channel}: ${code}`);
      done();
    });
  }

  costsOf(work: () => void): BlockCosts {
    const before = this.#totals();
    work();
    const after = this.#totals();
    const blocks = after.blocks - before.blocks;
    const perBlock = (key: keyof BlockCosts) => (after[key] - before[key]) / blocks;
    return {
      blocks,
      commits: perBlock('commits'),
      frames: perBlock('frames'),
      healthFrames: after.healthFrames - before.healthFrames,
      signatures: perBlock('signatures'),
    };
  }

  #totals(): BlockCosts {
    const counts = this.nodes.flatMap(({ orderer }) => orderer!.traffic.counts);
    const sent = counts.filter(({ direction }) => direction === 'out');
    const healthFrames = sum(sent.map(({ kind, frames }) => (kind === 'health' ? frames : 0)));
    const heightOf = (name: string) => this.channelOf(this.leader(name)!.name, name).height;
    return {
      blocks: sum(this.names.map(heightOf)),
      commits: this.#commits,
      frames: sum(sent.map(({ frames }) => frames)) - healthFrames,
      healthFrames,
      signatures: this.#signatures,
    };
  }
}
