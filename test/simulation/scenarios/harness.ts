/**
 * The harness for scenarios: a cluster with all checkers, and helpers to script it.
 *
 * A failure in the script or in a checker aborts the scenario at its next step.
 */

import {
  type ChannelConfig,
  changeSettings,
  encodeKey,
  type MemberRole,
  nextNodes,
  parseOrdererName,
  utf8Decode,
} from '@cairn/ledger';
import type { MemoryBus } from '@cairn/testing/memory';
import { finalChain } from '../clients/guarantees.ts';
import type { InvalidSigner } from '../clients/requests.ts';
import { headersOf, Signers } from '../clients/signers.ts';
import { propose, sortedByName } from '../faults/admin.ts';
import { allOracles } from '../oracle/index.ts';
import { type LifeEvent, type Observer, observerOf, type SentMessage } from '../oracle/observer.ts';
import type { Failure } from '../runs/run.ts';
import { Cluster, type ClusterOptions, standardLimits, subjects } from '../world/cluster.ts';
import type { Channel, SimulatedNode } from '../world/node.ts';
import { type Disposition, Interceptor } from './interceptor.ts';

export const CHANNEL = 'mychannel';
const TIMEOUT_MS = 15_000;

export interface Reply {
  readonly status: number;
  readonly error?: { readonly code: string; readonly proposed?: boolean };
  readonly duplicate?: boolean;
  readonly block?: number;
  readonly index?: number;
  readonly blockHash?: string;
}

export interface Submitted {
  readonly id: string;
  reply: Reply | null;
}

/** Thrown to abort a scenario that has already failed. */
export class ScenarioAborted extends Error {}

export class Harness {
  readonly cluster: Cluster;
  readonly interceptor: Interceptor;
  readonly submissions: Submitted[] = [];
  readonly logged: { readonly node: string; readonly text: string }[] = [];
  /** Each node that became leader, in order. */
  readonly leaders: { readonly node: string; readonly term: number }[] = [];
  /** Called when a write becomes durable, before its node is notified. */
  whenDurable: (node: string) => void = () => {};
  /** The error codes with which processes and channels may stop in this scenario. */
  readonly allowedErrors = new Set<string>();
  failure: Failure | null = null;
  readonly #observer = observerOf([]);
  readonly #client: MemoryBus;
  readonly #signers: Signers;
  /** If set, violations of all other invariants are ignored. */
  readonly #onlyInvariant: string | undefined;

  constructor(seed: number, options: Partial<ClusterOptions>, onlyInvariant?: string) {
    this.#onlyInvariant = onlyInvariant;
    const observer = this.#observer;
    const pipeline = { ...standardLimits.pipeline, blocksInFlightMax: 10 };
    const limits = { ...standardLimits, pipeline };
    this.cluster = new Cluster({ seed, orderers: 3, limits, ...options }, observer);
    this.interceptor = new Interceptor(this.cluster.world, this.cluster.network);
    const reporter = { fail: (by: string, sentence: string) => this.#fail(by, sentence) };
    const oracles = allOracles(this.cluster, reporter);
    Object.assign(observer, observerOf([this.interceptor, this.#recorder(), ...oracles]));
    this.#client = this.cluster.connectClient('client');
    this.#signers = new Signers(this.cluster, CHANNEL);
  }

  /** The oracles know only one history, so a scenario must stop them before a recovery. */
  stopOracles(): void {
    Object.assign(this.#observer, observerOf([this.interceptor, this.#recorder()]));
  }

  #recorder(): Partial<Observer> {
    return {
      life: (node, event) => this.#checkExit(node, event),
      logged: (node, _channel, _term, text) => this.logged.push({ node, text }),
      diskDurable: (node) => this.whenDurable(node),
      channelChanged: (node, _channel, now, before) => {
        if (now.role === 'leader' && before?.role !== 'leader') {
          this.leaders.push({ node, term: now.term });
        }
        if (before === null || (now.term >= before.term && now.commit >= before.commit)) return;
        this.#fail('I-12', `${node} went back: ${JSON.stringify(before)} ${JSON.stringify(now)}`);
      },
    };
  }

  #checkExit(node: string, event: LifeEvent): void {
    if (event.kind !== 'fatal' && event.kind !== 'channelFailed') return;
    if (!this.allowedErrors.has(event.code))
      this.#fail('I-21', `${node}: ${event.code}: ${event.message}`);
  }

  #fail(invariant: string, sentence: string): void {
    if (this.#onlyInvariant !== undefined && invariant !== this.#onlyInvariant) return;
    this.failure ??= { invariant, sentence, atMs: this.cluster.world.nowMs };
    this.cluster.world.stop();
  }

  fail(sentence: string, invariant = 'scenario'): never {
    this.#fail(invariant, sentence);
    throw new ScenarioAborted();
  }

  check(condition: boolean, sentence: string): void {
    if (!condition) this.fail(sentence);
  }

  run(durationMs: number): void {
    this.cluster.world.runFor(durationMs);
    if (this.failure !== null) throw new ScenarioAborted();
  }

  until(what: string, condition: () => boolean, limitMs = TIMEOUT_MS): void {
    const came = this.cluster.world.runUntil(condition, limitMs);
    if (this.failure !== null) throw new ScenarioAborted();
    this.check(came, `${what}: not within ${limitMs} ms`);
  }

  get names(): string[] {
    return this.cluster.nodes.map(({ name }) => name);
  }

  node(name: string): SimulatedNode {
    return this.cluster.node(name);
  }

  channel(name: string): Channel {
    return this.node(name).channel(CHANNEL) ?? this.fail(`${name} has no channel`);
  }

  start(...names: string[]): void {
    for (const name of names) this.node(name).start();
  }

  crash(...names: string[]): void {
    for (const name of names) this.node(name).crash();
  }

  /** Stalls the node's disk for this long. */
  stall(name: string, forMs: number): void {
    this.node(name).disk.behaviour.stalledUntilMs = this.cluster.world.nowMs + forMs;
  }

  /** Sets the free space on the node's disk. */
  fill(name: string, freeBytes: number): void {
    this.node(name).disk.behaviour.freeBytes = freeBytes;
  }

  /** Corrupts the last value in a table, or the value `back` positions before it. */
  damage(name: string, table: string, change: (value: Uint8Array) => void, back = 0): void {
    const { content } = this.node(name).disk;
    const keys = content.keys().filter((key) => key.charCodeAt(0) === 0x10 && key[5] === table);
    const key = keys.at(-1 - back) ?? this.fail(`${name} has nothing in table ${table}`);
    const value = Uint8Array.from(content.get(Uint8Array.from(Buffer.from(key, 'latin1')))!);
    change(value);
    this.node(name).disk.overwrite(key, value);
  }

  get leader(): string | null {
    return this.cluster.leader(CHANNEL)?.node.name ?? null;
  }

  term(name: string): number {
    return this.channel(name).term;
  }

  commit(name: string): number {
    return this.channel(name).status.commit;
  }

  untilLeader(among: readonly string[] = this.names): string {
    const leads = () =>
      among.find((name) => this.node(name).channel(CHANNEL)?.isLeader === true) ?? null;
    this.until(`one of ${among.join(', ')} leads`, () => leads() !== null);
    return leads()!;
  }

  /** Starts all nodes, makes `leader` the leader, and commits one transaction. */
  begin(leader = 'orderer1'): void {
    this.start(...this.names);
    this.lead(leader);
    this.committed('warm', leader);
    this.untilAgreed();
  }

  lead(name: string): void {
    this.until(`${name} leads`, () => {
      const { leader } = this;
      if (leader !== null && leader !== name) {
        const channel = this.channel(leader);
        if (channel.status.transferee === 0)
          channel.leadership.transferTo(channel.membership.nodeNamed(name)!);
      }
      return leader === name && this.commit(name) === this.channel(name).status.last;
    });
  }

  /** Returns the configuration with these roles applied. A null role removes the member. */
  changed(from: string, roles: Readonly<Record<string, MemberRole | null>>): ChannelConfig {
    const { config } = this.channel(from);
    const others = config.members.filter(({ name }) => roles[name] === undefined);
    const changed = Object.entries(roles).flatMap(([name, role]) =>
      role === null ? [] : [{ name: parseOrdererName(name), key: this.keyOf(name), role }],
    );
    return changeSettings(config, { members: sortedByName([...others, ...changed]) });
  }

  /** Proposes a membership change without waiting for it. */
  change(leader: string, roles: Parameters<Harness['changed']>[1]): void {
    const channel = this.channel(leader);
    this.check(propose(channel, this.changed(leader, roles)), `${leader} takes the configuration`);
  }

  /** Returns whether no membership change is pending: Raft's nodes match the configured members. */
  isSettled(name: string): boolean {
    return nextNodes(this.channel(name).config, () => true) === null;
  }

  /** Proposes a membership change, and waits for it to finish. */
  changeMembers(leader: string, roles: Parameters<Harness['changed']>[1]): void {
    const before = this.channel(leader).configAt.number;
    this.change(leader, roles);
    this.until('the change is finished', () => {
      const now = this.leader;
      return now !== null && this.channel(now).configAt.number > before && this.isSettled(now);
    });
    this.untilAgreed();
  }

  keyOf(name: string): string {
    return encodeKey(this.node(name).signer.publicKey);
  }

  submit(
    id: string,
    to: string,
    timeoutMs = 5_000,
    payload: Uint8Array = Buffer.from(id),
    invalidSigner: InvalidSigner | null = null,
  ): Submitted {
    const submission: Submitted = { id, reply: null };
    this.submissions.push(submission);
    const request = { id, payload, invalidSigner, isInvalid: false };
    const headers = {
      'Cairn-Timeout-Ms': String(timeoutMs),
      'Nats-Msg-Id': id,
      ...headersOf(this.#signers.transactionOf(request)),
    };
    const subject = subjects.submitTo(CHANNEL, to);
    this.#client.request(subject, payload, { timeoutMs: timeoutMs + 1_000, headers }, (outcome) => {
      submission.reply =
        outcome.kind === 'reply'
          ? (JSON.parse(utf8Decode(outcome.message.payload) ?? '') as Reply)
          : { status: outcome.kind === 'noResponders' ? 503 : 504 };
    });
    return submission;
  }

  committed(id: string, to: string): Submitted {
    const submission = this.submit(id, to);
    this.until(`${id} is committed`, () => submission.reply !== null);
    this.check(
      submission.reply?.status === 200,
      `${id} is committed: ${JSON.stringify(submission.reply)}`,
    );
    return submission;
  }

  // Removes the message rule and heals the network.

  pass(): void {
    this.interceptor.rule = () => 'pass';
    this.cluster.network.heal();
    this.cluster.network.behaviour.corruptRate = 0;
    this.cluster.network.behaviour.repeatRate = 0;
    this.cluster.network.behaviour.reorderRate = 0;
  }

  untilAgreed(among: readonly string[] = this.names): void {
    this.until('all hold the same committed log', () => {
      const { leader } = this;
      if (leader === null || !among.includes(leader)) return false;
      const { commit, last } = this.node(leader).view(CHANNEL)!;
      const { height } = this.channel(leader);
      return among.every((name) => {
        const channel = this.node(name).channel(CHANNEL);
        return (
          this.node(name).view(CHANNEL)?.commit === commit &&
          channel?.visible.height === height &&
          commit === last
        );
      });
    });
  }

  /** Heals all faults, commits a new submission, and checks all replies against the final chain. */
  finish(among: readonly string[] = this.names): void {
    this.pass();
    this.interceptor.release();
    for (const name of among) this.node(name).resume();
    this.start(...among);
    this.untilLeader(among);
    for (let tries = 0; ; tries++) {
      const submission = this.submit(`last ${tries}`.replace(' ', '-'), this.untilLeader(among));
      this.until('the last submission is answered', () => submission.reply !== null);
      if (submission.reply?.status === 200) break;
      this.check(
        tries < 5,
        `the last submission is committed: ${JSON.stringify(submission.reply)}`,
      );
    }
    this.untilAgreed(among);
    this.#checkChain(among);
  }

  #checkChain(among: readonly string[]): void {
    const reporter = { fail: (by: string, sentence: string) => this.#fail(by, sentence) };
    const nodes = among.map((name) => this.node(name));
    const chain = finalChain(this.cluster, nodes, CHANNEL, reporter);
    for (const { id, reply } of this.submissions) {
      const position = chain?.positions.get(id);
      if (
        reply?.status === 200 &&
        (position?.block !== reply.block || position?.index !== reply.index)
      ) {
        this.#fail(
          'promise 1',
          `${id} was acknowledged at ${reply.block}/${reply.index}: ${position?.block}`,
        );
      }
      const isRejected = reply?.status === 504 && reply.error?.proposed === false;
      const others = this.submissions.filter((each) => each.id === id).length;
      if (isRejected && position !== undefined && others === 1) {
        this.#fail('promise 4', `${id} was never ordered and stands at ${position.block}`);
      }
    }
    if (this.failure !== null) throw new ScenarioAborted();
  }
}

export type Rule = (sent: SentMessage) => Disposition;

/** Returns a rule that drops the messages matched by `isLost`. */
export const dropping =
  (isLost: (sent: SentMessage) => boolean): Rule =>
  (sent) =>
    isLost(sent) ? 'drop' : 'pass';

/** Returns a rule that partitions the nodes into these groups. */
export const partition = (...parts: readonly (readonly string[])[]): Rule =>
  dropping(({ from, to }) => !parts.some((part) => part.includes(from) && part.includes(to)));

export const isVote = ({ message }: SentMessage): boolean =>
  message.type === 'vote' && !message.pre;

export const isAnyVote = ({ message }: SentMessage): boolean => message.type === 'vote';

export const isGrant = ({ message }: SentMessage): boolean =>
  message.type === 'voteResponse' && !message.pre && message.granted;
