/**
 * What a majority of the voters has signed (I-26): always the beginning of the final chain, all of it
 * within two seconds once everything is whole, and never more than some seconds late while all orderers run
 * under a leader. While voters are exchanged, a majority of the previous ones has signed, too.
 *
 * Every exchange ends, and has its handover (I-27). So all is provable from block 0 alone, even if the voters have changed.
 */
import {
  type Block,
  blockLeaf,
  type ChannelConfig,
  checkProof,
  concatBytes,
  configOf,
  cosignaturesOf,
  cosignerName,
  decodeKey,
  equalBytes,
  LedgerError,
  merkleRoot,
  type Node,
  orThrow,
  type SignedCheckpoint,
} from '@cairn/ledger';
import type { FinalChain } from '../clients/guarantees.ts';
import type { Verdict } from '../oracle/observer.ts';
import type { Cluster } from '../world/cluster.ts';
import type { SimulatedNode } from '../world/node.ts';

function configAfter(blocks: readonly Block[], number: number): ChannelConfig {
  return orThrow(configOf(blocks[blocks[number]!.header.configNumber]!));
}

const LOOK_EVERY_MS = 250;
/** While messages arrive and all orderers run, no block waits longer for its signatures. */
const LATE_MS = 3_000;
const REACH_MS = 2_000;
/** Members are asked for missing handovers one after the other. */
const HANDOVERS_MS = 20_000;

interface Seen {
  readonly node: string;
  readonly checkpoint: SignedCheckpoint;
}

export class Certificates {
  readonly #cluster: Cluster;
  readonly #channel: string;
  readonly #verdict: Verdict;
  readonly #seen = new Map<string, Seen>();
  /** What one leader has had since all orderers run. */
  #led: { readonly leader: string; readonly height: number; readonly atMs: number }[] = [];

  constructor(cluster: Cluster, channel: string, verdict: Verdict) {
    this.#cluster = cluster;
    this.#channel = channel;
    this.#verdict = verdict;
  }

  /**
   * Looks at all orderers again and again. `isForgetful`: one that has lost its word may say anything.
   * `isConnected`: all messages arrive.
   */
  runUntil(endMs: number, isForgetful: (node: string) => boolean, isConnected: boolean): void {
    const { world, nodes } = this.#cluster;
    const look = (): void => {
      for (const node of nodes) if (!isForgetful(node.name)) this.#look(node);
      if (isConnected) this.#checkPace();
      if (world.nowMs < endMs) world.in(LOOK_EVERY_MS, look);
    };
    world.in(LOOK_EVERY_MS, look);
  }

  #look(node: SimulatedNode): void {
    const checkpoint = node.channel(this.#channel)?.certification.newest;
    if (checkpoint == null) return;
    // The first time, because signatures are added later.
    const key = `${node.name} ${checkpoint.text}`;
    if (!this.#seen.has(key)) this.#seen.set(key, { node: node.name, checkpoint });
  }

  #checkPace(): void {
    const { world, nodes } = this.#cluster;
    const leading = this.#cluster.leader(this.#channel);
    const areRunning = nodes.every((node) => node.isAlive && !node.isPaused);
    const leader = leading?.node.name ?? '';
    if (leading === null || !areRunning || this.#led[0]?.leader !== leader) this.#led = [];
    if (leading === null || !areRunning) return;
    const { height } = leading.channel;
    this.#led.push({ leader, height, atMs: world.nowMs });
    while (this.#led[1] !== undefined && this.#led[1].atMs <= world.nowMs - LATE_MS) {
      this.#led.shift();
    }
    const [before] = this.#led;
    const { certification } = leading.channel;
    if (before!.atMs > world.nowMs - LATE_MS || certification.height >= before!.height) return;
    const text = `${LATE_MS} ms after ${leader} had ${before!.height} blocks, ${certification.height} are certified`;
    this.#verdict.fail('I-26', text);
  }

  /** Everything is whole: all members of the core certify all that they have. */
  reach(core: readonly SimulatedNode[]): void {
    const { world } = this.#cluster;
    const behind = () =>
      this.#membersOf(core).find(({ certification, height }) => certification.height < height);
    if (!world.runUntil(() => behind() === undefined, REACH_MS) && !world.stopped) {
      const { certification, height } = behind()!;
      const text = `${REACH_MS} ms after all was whole, ${certification.height} of ${height} blocks are certified`;
      this.#verdict.fail('I-26', text);
    }
    this.#awaitHandovers(core);
  }

  /** Until then an orderer may refuse a proof that would not lead to the present voters. */
  #awaitHandovers(core: readonly SimulatedNode[]): void {
    const { world } = this.#cluster;
    const areThere = () =>
      this.#membersOf(core).every(
        ({ certification, config }) =>
          !certification.handovers.isAwaiting && config.outgoing.length === 0,
      );
    if (!world.runUntil(areThere, HANDOVERS_MS) && !world.stopped) {
      const text = `${HANDOVERS_MS} ms after all was whole, a member still awaits a handover, or an exchange its end`;
      this.#verdict.fail('I-27', text);
    }
    const [lost] = this.#membersOf(core).flatMap(
      ({ certification }) => certification.handovers.lost,
    );
    if (lost === undefined) return;
    this.#verdict.fail('I-27', `the exchange in block ${lost.number} ended without its handover`);
  }

  /** By the newest configuration: a removed orderer may not know yet that it is one. */
  #membersOf(core: readonly SimulatedNode[]) {
    const channels = core.flatMap((node) => {
      const channel = node.channel(this.#channel);
      return channel === undefined || channel.state === 'failed' ? [] : [{ node, channel }];
    });
    const [newest] = channels
      .map(({ channel }) => channel.configAt)
      .toSorted((left, right) => right.number - left.number);
    return channels.flatMap(({ node, channel }) =>
      newest?.config.members.some(({ name }) => name === node.name) === true ? [channel] : [],
    );
  }

  check({ blocks }: FinalChain, core: readonly SimulatedNode[]): void {
    const { crypto } = this.#cluster;
    const leaves = concatBytes(...blocks.map(({ hash }) => blockLeaf(crypto, hash)));
    const roots = new Map<number, Uint8Array>();
    for (const { node, checkpoint } of this.#seen.values()) {
      const { size, root } = checkpoint;
      if (!roots.has(size))
        roots.set(size, merkleRoot(crypto, leaves.subarray(0, size * 32), size));
      const isBeginning = size <= blocks.length && equalBytes(roots.get(size)!, root);
      if (isBeginning && this.#hasMajority(checkpoint, blocks)) continue;
      const fault = isBeginning
        ? 'that no majority of the voters has signed'
        : 'that is not the beginning of the final chain';
      const text = `${node} showed a certified checkpoint of ${size} blocks ${fault}`;
      this.#verdict.fail('I-26', text);
      return;
    }
    this.#prove(blocks, core);
  }

  /** Counted by key, by the configuration after the last block that it covers. */
  #hasMajority(checkpoint: SignedCheckpoint, blocks: FinalChain['blocks']): boolean {
    const { nodes, outgoing } = configAfter(blocks, checkpoint.size - 1);
    const voters = nodes.filter(({ votes }) => votes);
    const previous = nodes.filter(({ id }) => outgoing.includes(id));
    return this.#isSignedBy(checkpoint, voters) && this.#isSignedBy(checkpoint, previous);
  }

  #isSignedBy(checkpoint: SignedCheckpoint, nodes: readonly Node[]): boolean {
    const { crypto } = this.#cluster;
    const cosigners = nodes.map(({ name, key }) => ({
      name: cosignerName(name),
      verifier: crypto.createVerifier(orThrow(decodeKey(key))),
    }));
    const found = cosignaturesOf(crypto, checkpoint, cosigners);
    const keys = new Set(nodes.map(({ key }) => key)).size;
    return !(found instanceof LedgerError) && (keys === 0 || 2 * found.length > keys);
  }

  /** The first transaction is proved by every member, from block 0 alone. */
  #prove(blocks: FinalChain['blocks'], core: readonly SimulatedNode[]): void {
    const { crypto } = this.#cluster;
    const first = blocks.find(({ header }) => header.kind === 'data');
    if (first === undefined) return;
    for (const { certification } of this.#membersOf(core)) {
      const proof = certification.prove(first, 0);
      if (proof.code !== undefined) continue;
      const verified = checkProof(proof.text, { crypto, genesis: blocks[0]!.bytes });
      if (!(verified instanceof LedgerError)) continue;
      const text = `a proof of block ${first.header.number} does not verify from block 0: ${verified.message}`;
      this.#verdict.fail('I-27', text);
      return;
    }
  }
}
