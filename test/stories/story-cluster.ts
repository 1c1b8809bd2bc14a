/**
 * The cluster for stories: real orderers in the simulator, checked by the oracle, without
 * randomness.
 *
 * Each message takes one millisecond, writes are instant, and the story decides which node times
 * out first. A transcript therefore depends only on the orderers' behavior.
 */

import {
  changeSettings,
  encodeBodyTransaction,
  type Member,
  nextNodes,
  parseTxId,
  utf8,
  utf8Decode,
} from '@cairn/ledger';
import type { MemoryBus } from '@cairn/testing/memory';
import type { RequestOutcome } from '@cairn/transport';
import { propose } from '../simulation/faults/admin.ts';
import { allOracles } from '../simulation/oracle/index.ts';
import { type Observer, observerOf } from '../simulation/oracle/observer.ts';
import { Cluster, subjects } from '../simulation/world/cluster.ts';
import type { Channel, SimulatedNode } from '../simulation/world/node.ts';
import { Recorder } from './recorder.ts';

export const CHANNEL = 'mychannel';
const SEED = 1;
const TIMEOUT_MS = 15_000;
const REPLY_MS = 10_000;
/**
 * Ticks that are added to the minimum election timeout of 10 ticks. Even the shortest resulting
 * timeout is long enough for all leader leases to expire.
 */
const EARLY_TICKS = 2;
const SECOND_TICKS = 5;
const LATE_TICKS = 9;

export interface ClientRequest {
  readonly id: string;
  readonly text: string;
}

interface Reply {
  readonly status: number;
  readonly error?: { readonly code: string };
  readonly duplicate?: boolean;
  readonly block?: number;
  readonly index?: number;
}

export class StoryCluster {
  readonly cluster: Cluster;
  readonly recorder: Recorder;
  readonly #client: MemoryBus;
  readonly #open = new Set<string>();
  readonly #slower = new Map<string, number>();
  #changedAfter = 0;
  readonly #durable = new Map<string, number>();
  #violation: string | null = null;

  constructor(orderers: number) {
    const observer = observerOf([]);
    this.cluster = new Cluster({ seed: SEED, orderers }, observer);
    this.recorder = new Recorder(this.cluster.world);
    const fail = (invariant: string, sentence: string): void => {
      this.#violation ??= `${invariant}: ${sentence}`;
      this.cluster.world.stop();
    };
    const oracles = allOracles(this.cluster, { fail });
    Object.assign(observer, observerOf([this.recorder, this.#memory(), ...oracles]));
    this.#client = this.cluster.connectClient('client');
    this.#makeSlow();
    // Do not report exited nodes, so that elections start with a timeout, as in the Raft paper.
    this.cluster.memberNetwork.reportsExitedNodes = false;
    for (const { disk } of this.cluster.nodes) disk.behaviour.meanMs = 0;
    this.timeOutFirst([]);
  }

  #memory(): Partial<Observer> {
    return {
      diskDurable: (node, { channels }) => {
        for (const { last } of channels) this.#durable.set(node, last);
      },
    };
  }

  hasOnDisk(name: string, index: number): boolean {
    return (this.#durable.get(name) ?? 0) >= index;
  }

  get names(): string[] {
    return this.cluster.nodes.map(({ name }) => name);
  }

  node(name: string): SimulatedNode {
    return this.cluster.node(name);
  }

  channel(name: string): Channel {
    const channel = this.node(name).channel(CHANNEL);
    if (channel === undefined) throw new Error(`${name} is down`);
    return channel;
  }

  get leader(): string {
    const name = this.cluster.leader(CHANNEL)?.node.name;
    if (name === undefined) throw new Error('nobody leads');
    return name;
  }

  run(durationMs: number): void {
    this.cluster.world.runFor(durationMs);
    this.#throwIfViolated();
  }

  until(what: string, condition: () => boolean): void {
    const came = this.cluster.world.runUntil(condition, TIMEOUT_MS);
    // Include the remaining events of the same instant.
    this.cluster.world.runFor(0);
    this.#throwIfViolated();
    if (!came) throw new Error(`not within ${TIMEOUT_MS} ms: ${what}`);
  }

  #throwIfViolated(): void {
    if (this.#violation !== null) throw new Error(this.#violation);
  }

  timeOutFirst(names: readonly string[], second: readonly string[] = []): void {
    for (const node of this.cluster.nodes) {
      const isSecond = second.includes(node.name);
      const late = isSecond ? SECOND_TICKS : LATE_TICKS;
      node.electionDelayTicks = names.includes(node.name) ? EARLY_TICKS : late;
    }
  }

  setCut(from: readonly string[], to: readonly string[], isCut: boolean): void {
    for (const one of from) {
      for (const other of to) {
        if (one !== other) this.cluster.network.setCut(one, other, isCut);
      }
    }
  }

  slow(from: readonly string[], to: readonly string[], byMs: number): void {
    for (const one of from) for (const other of to) this.#slower.set(`${one} ${other}`, byMs);
  }

  #makeSlow(): void {
    const { network, world } = this.cluster;
    const carry = network.transmit.bind(network);
    network.transmit = (from, to, isOrderly, arrive) => {
      const byMs = this.#slower.get(`${from} ${to}`);
      if (byMs === undefined) carry(from, to, isOrderly, arrive);
      else world.in(byMs, () => carry(from, to, isOrderly, arrive));
    };
  }

  heal(): void {
    this.cluster.network.heal();
    this.#slower.clear();
  }

  /** Whether every running orderer has committed its entire log. */
  get isAgreed(): boolean {
    const views = this.cluster.alive.map((node) => node.view(CHANNEL));
    const [first] = views;
    return views.every(
      (view) =>
        view !== undefined &&
        view.leader !== 0 &&
        view.commit === view.last &&
        view.last === first?.last,
    );
  }

  /**
   * Starts all orderers so that `leader` wins the first election, in term 2. The network starts
   * partitioned, so that the pre-votes which orderers send at startup have no effect.
   */
  startLedBy(leader: string): void {
    this.setCut(this.names, this.names, true);
    for (const node of this.cluster.nodes) node.start();
    this.run(50);
    this.cluster.network.heal();
    this.timeOutFirst([leader]);
    this.until(`${leader} leads`, () => this.channel(leader).isLeader && this.isAgreed);
    this.run(200);
    this.timeOutFirst([]);
  }

  /** Makes these members voters, and all other members learners. */
  changeVoters(voters: readonly string[]): void {
    const channel = this.channel(this.leader);
    const { config } = channel;
    const members = config.members.map((member): Member => {
      const role = voters.includes(member.name) ? 'voter' : 'learner';
      return { ...member, role };
    });
    this.#changedAfter = channel.configAt.number;
    if (propose(channel, changeSettings(config, { members }))) return;
    throw new Error('the leader does not take the configuration');
  }

  /** Whether every running orderer has applied and completed the last membership change. */
  get isChangeMade(): boolean {
    return this.cluster.alive.every(({ name }) => {
      const { number, config } = this.channel(name).configAt;
      return number > this.#changedAfter && nextNodes(config, () => true) === null;
    });
  }

  submit(requests: readonly ClientRequest[], to: string): void {
    const [first] = requests;
    const isAlone = requests.length === 1;
    const subject = isAlone ? subjects.submitTo(CHANNEL, to) : subjects.batchTo(CHANNEL, to);
    const payload = isAlone ? utf8(first!.text) : frameOf(requests);
    const headers = { 'Cairn-Timeout-Ms': String(REPLY_MS), 'Nats-Msg-Id': first!.id };
    for (const { id } of requests) this.#open.add(id);
    this.#client.request(subject, payload, { timeoutMs: REPLY_MS, headers }, (outcome) => {
      for (const [at, reply] of repliesTo(outcome, requests.length).entries()) {
        this.#replied(requests[at]!.id, reply);
      }
    });
  }

  #replied(id: string, { status, error, duplicate, block, index }: Reply): void {
    const before = duplicate === true ? ' (it was ordered before)' : '';
    const place = `transaction ${index} of block ${block}${before}`;
    this.#open.delete(id);
    this.recorder.across(`client: ${id} is ${status === 200 ? place : `refused: ${error?.code}`}`);
  }

  isSettled(id: string): boolean {
    return !this.#open.has(id);
  }
}

function frameOf(requests: readonly ClientRequest[]): Uint8Array {
  const head = Buffer.alloc(5);
  head[0] = 1;
  head.writeUInt32BE(requests.length, 1);
  const body = requests.map(({ id, text }) =>
    encodeBodyTransaction({ id: parseTxId(id), payload: utf8(text) }),
  );
  return Buffer.concat([head, ...body]);
}

function repliesTo(outcome: RequestOutcome, count: number): Reply[] {
  const silence = { status: 504, error: { code: outcome.kind } };
  if (outcome.kind !== 'reply') return Array<Reply>(count).fill(silence);
  const lines = (utf8Decode(outcome.message.payload) ?? '').split('\n');
  return lines.map((line) => JSON.parse(line) as Reply);
}
