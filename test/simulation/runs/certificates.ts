/**
 * Checks certified checkpoints (I-26) and handovers (I-27). A handover is the proof of a change of
 * voters, signed by a majority of the outgoing voters.
 *
 * A certified checkpoint is a prefix of the final chain, signed by a majority of the voters. During
 * a membership change, a majority of the outgoing voters must also sign. Certification lags by only
 * a few seconds in a healthy cluster, and catches up within two seconds after all faults are
 * healed.
 *
 * Every membership change finishes and has a handover, so every block is provable from block 0.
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
import type { FailureReporter } from '../oracle/observer.ts';
import type { Cluster } from '../world/cluster.ts';
import type { SimulatedNode } from '../world/node.ts';

function configAfter(blocks: readonly Block[], number: number): ChannelConfig {
  return orThrow(configOf(blocks[blocks[number]!.header.configNumber]!));
}

const POLL_MS = 250;
/** The longest time to certify a block while all orderers are running and connected. */
const LATE_MS = 3_000;
const REACH_MS = 2_000;
/**
 * How long to wait for an orderer to fetch its missing handovers. It tries one member at a time,
 * which can be slow.
 */
const HANDOVERS_MS = 20_000;

interface Seen {
  readonly node: string;
  readonly checkpoint: SignedCheckpoint;
}

export class Certificates {
  readonly #cluster: Cluster;
  readonly #channel: string;
  readonly #reporter: FailureReporter;
  readonly #seen = new Map<string, Seen>();
  /** Samples of the current leader's height, taken since all orderers have been running. */
  #led: { readonly leader: string; readonly height: number; readonly atMs: number }[] = [];

  constructor(cluster: Cluster, channel: string, reporter: FailureReporter) {
    this.#cluster = cluster;
    this.#channel = channel;
    this.#reporter = reporter;
  }

  /**
   * Polls the orderers' checkpoints until `endMs`, except on nodes that have lost durable data. If
   * `isConnected` is true, no messages are lost, so the certification lag is checked too.
   */
  runUntil(endMs: number, hasLostData: (node: string) => boolean, isConnected: boolean): void {
    const { world, nodes } = this.#cluster;
    const poll = (): void => {
      for (const node of nodes) if (!hasLostData(node.name)) this.#poll(node);
      if (isConnected) this.#checkPace();
      if (world.nowMs < endMs) world.in(POLL_MS, poll);
    };
    world.in(POLL_MS, poll);
  }

  #poll(node: SimulatedNode): void {
    const checkpoint = node.channel(this.#channel)?.certification.newest;
    if (checkpoint == null) return;
    // Keep each checkpoint as it was first seen. It gains signatures later, which could hide that
    // it was certified with too few.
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
    this.#reporter.fail('I-26', text);
  }

  /**
   * After all faults are healed, waits until the members among `core` (the nodes that are expected
   * to serve clients) have certified all their blocks.
   */
  awaitCertification(core: readonly SimulatedNode[]): void {
    const { world } = this.#cluster;
    const behind = () =>
      this.#membersOf(core).find(({ certification, height }) => certification.height < height);
    if (!world.runUntil(() => behind() === undefined, REACH_MS) && !world.stopped) {
      const { certification, height } = behind()!;
      const text = `${REACH_MS} ms after all faults were healed, ${certification.height} of ${height} blocks are certified`;
      this.#reporter.fail('I-26', text);
    }
    this.#awaitHandovers(core);
  }

  /** Until it has the handovers, an orderer may refuse to produce a proof. */
  #awaitHandovers(core: readonly SimulatedNode[]): void {
    const { world } = this.#cluster;
    const areThere = () =>
      this.#membersOf(core).every(
        ({ certification, config }) =>
          !certification.handovers.isAwaiting && config.outgoing.length === 0,
      );
    if (!world.runUntil(areThere, HANDOVERS_MS) && !world.stopped) {
      const text = `${HANDOVERS_MS} ms after all faults were healed, a member still awaits a handover, or a membership change is unfinished`;
      this.#reporter.fail('I-27', text);
    }
    const [lost] = this.#membersOf(core).flatMap(
      ({ certification }) => certification.handovers.lost,
    );
    if (lost === undefined) return;
    this.#reporter.fail(
      'I-27',
      `the membership change in block ${lost.number} ended without its handover`,
    );
  }

  /** Uses the latest configuration, because a removed orderer may not know of its removal. */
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
      const isPrefix = size <= blocks.length && equalBytes(roots.get(size)!, root);
      if (isPrefix && this.#hasMajority(checkpoint, blocks)) continue;
      const fault = isPrefix
        ? 'that no majority of the voters has signed'
        : 'that is not the beginning of the final chain';
      const text = `${node} showed a certified checkpoint of ${size} blocks ${fault}`;
      this.#reporter.fail('I-26', text);
      return;
    }
    this.#prove(blocks, core);
  }

  /** Counts distinct keys, using the configuration after the checkpoint's last block. */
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

  /** Checks that each member's proof of the first transaction verifies from block 0 alone. */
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
      this.#reporter.fail('I-27', text);
      return;
    }
  }
}
