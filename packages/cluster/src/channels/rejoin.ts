/**
 * Lets a member whose copy has forked rejoin its channel, as part of adding that member.
 *
 * Invariant: a copy is replaced only if its own orderer reports the fork, and a confirmed leader has
 * a history that ranks at least as high, or that orderer admits that its recovery is unapproved. Every step follows from the orderer's state, so a repeated
 * command continues where an interrupted one stopped.
 */

import { join } from 'node:path';
import { askOrderer } from '@cairn/client/administration';
import { nodeOf } from '@cairn/ledger';
import { nullOnCairnError, rejected, until } from '@cairn/toolkit';
import { isForked, type JoinReply, rankOf } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';
import { dataDirectoryOf } from '../directory/orderer-file.ts';
import { hasDataFile } from '../directory/stored-data.ts';
import { type Administration, requestFrom } from './administration.ts';
import { type CopyView, haveDiverged, viewCopy } from './histories.ts';
import { type ConfirmedState, ELECTION_WAIT_MS, type KnownState } from './state.ts';

export interface ReplacedFork {
  readonly orderer: string;
  /** Null if an earlier run replaced the copy, or the copy is too damaged to tell. */
  readonly forkedAt: number | null;
  readonly abandonedBlocks: number | null;
  /** The directory of the abandoned blocks, or null if the orderer is on another machine. */
  readonly evidence: string | null;
}

function describeFork(
  orderer: string,
  copy: CopyView | null,
  { clusterDir }: Connection,
): ReplacedFork {
  const isListed = readClusterFile(clusterDir)?.orderers.some(({ name }) => name === orderer);
  const data = isListed ? dataDirectoryOf(clusterDir, orderer) : null;
  const { forkedAt = null, abandonedBlocks = null } = copy?.info.fence ?? {};
  const evidence = data !== null && hasDataFile(data) ? join(data, 'evidence') : null;
  return { orderer, forkedAt, abandonedBlocks, evidence };
}

function requireLeadingHistory(
  { orderer: leader, channel, info }: ConfirmedState,
  copy: CopyView | null,
): void {
  if (copy === null || copy.info.ignoredBy !== undefined) return;
  if (rankOf(copy.info.term) <= rankOf(info.term)) return;
  throw rejected(
    `${copy.orderer} keeps its copy of ${channel}, because it knows of a recovery that the leader ${leader} lacks. Run "cairn status -c ${channel}" to compare the two histories.`,
  );
}

/** Returns the orderer's fork, or null if it has none or does not respond. Changes nothing. */
export async function inspectFork(
  name: string,
  state: ConfirmedState,
  context: Administration,
): Promise<ReplacedFork | null> {
  const { channel } = state;
  let resumable: ReplacedFork | undefined;
  // An orderer needs a moment to learn of a recovery, which can stop its copy or let it resume.
  const look = async () => {
    const reply = await askOrderer(name, channel, context).catch(nullOnCairnError());
    if (reply?.fork === 'saving') return { fork: describeFork(name, null, context) };
    if (reply?.channelId !== state.channelId || reply.withdrawn) return { fork: null };
    const copy = await viewCopy(name, state, context);
    if (reply.unapproved) return { fork: describeFork(name, copy, context) };
    if (reply.fork === 'stopped') {
      requireLeadingHistory(state, copy);
      const fork = describeFork(name, copy, context);
      const isShared = copy !== null && (await haveDiverged(copy, state, context)) === false;
      if (!isShared || !fork.abandonedBlocks) return { fork };
      resumable = fork;
      return null;
    }
    if (copy === null || copy.info.fence?.forkedAt === null) return { fork: null };
    if (!isForked(copy.info) && !(await haveDiverged(copy, state, context))) return { fork: null };
    requireLeadingHistory(state, copy);
    return null;
  };
  const found = await until(ELECTION_WAIT_MS, look, { signal: context.observer.signal });
  if (found !== null) return found.fork;
  if (resumable !== undefined) return resumable;
  throw rejected(
    `Nothing was changed. ${name} has blocks that are not part of ${channel}, but does not offer to replace its copy, which needs release 0.14 or later. Upgrade ${name}, and repeat the command.`,
  );
}

/** Replaces the forked copies of joining members, and follows them until they have rejoined. */
export class Rejoins {
  readonly #context: Administration;
  readonly #forks = new Map<string, ReplacedFork>();
  /** The height that each unfinished member must reach. */
  readonly #awaitedHeights = new Map<string, number>();

  constructor(context: Administration) {
    this.#context = context;
  }

  get replaced(): ReplacedFork[] {
    return [...this.#forks.values()];
  }

  /** Acts on an orderer's latest reply. Without a confirmed leader, it waits for the next one. */
  async advance(reply: JoinReply, state: KnownState): Promise<void> {
    const context = this.#context;
    const { orderer, fork, channelId } = await this.#stopIfUnapproved(reply, state);
    const { channel, info } = state;
    if (fork === undefined || state.kind !== 'confirmed') return;
    if (fork === 'saving' && this.#forks.has(orderer)) return;
    const copy = fork === 'stopped' ? await viewCopy(orderer, state, context) : null;
    if (fork === 'stopped') {
      if (channelId !== state.channelId) return;
      requireLeadingHistory(state, copy);
      context.observer.onProgress(
        `${channel}: replacing the forked copy on ${orderer}, which saves any abandoned blocks under evidence/ in its data directory`,
      );
      const step = { step: 'replace', channel, channelId, leader: state.orderer };
      await requestFrom(orderer, 'join', step, context.patient);
    }
    this.#forks.set(orderer, describeFork(orderer, copy, context));
    this.#awaitedHeights.set(orderer, info.height);
  }

  /** Returns the orderer's reply once its copy has stopped, which fixes the blocks to abandon. */
  async #stopIfUnapproved(reply: JoinReply, state: KnownState): Promise<JoinReply> {
    const { orderer, channel, channelId, fork, unapproved } = reply;
    if (!unapproved || fork !== undefined) return reply;
    if (state.kind !== 'confirmed' || channelId !== state.channelId) return reply;
    const { patient, observer } = this.#context;
    observer.onProgress(`${channel}: stopping the unapproved history on ${orderer}`);
    const step = { step: 'stop', channel, channelId };
    const look = async () => {
      const next = (await requestFrom(orderer, 'join', step, patient)) as JoinReply;
      return next.fork === undefined ? null : next;
    };
    const stopped = await until(patient.timeoutMs, look, { signal: observer.signal });
    if (stopped !== null) return stopped;
    throw rejected(
      `${orderer} keeps its unapproved history of ${channel}, because it could not compare its blocks with those of the channel. Check the archives with "cairn doctor", and repeat the command.`,
    );
  }

  /** The settings alone cannot show this, because they still list the node of the old copy. */
  async pendingSteps({ channel, config }: KnownState): Promise<string[]> {
    const steps = [...this.#awaitedHeights].map(async ([name, height]) => {
      const reply = await askOrderer(name, channel, this.#context);
      if (reply === null) return [`waiting for ${name}`];
      const isListed = nodeOf(config, name)?.id === (await this.#nodeOf(reply));
      if (!isListed || (reply.height ?? 0) < height) return [`${name} is catching up`];
      if (reply.fork !== undefined) return [`${name} is saving its abandoned blocks`];
      this.#awaitedHeights.delete(name);
      return [];
    });
    return (await Promise.all(steps)).flat();
  }

  async #nodeOf({ orderer, channel, channelId }: JoinReply): Promise<number | null> {
    if (channelId === null) return null;
    return (await viewCopy(orderer, { channel, channelId }, this.#context))?.info.node ?? null;
  }
}
