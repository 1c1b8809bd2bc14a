/**
 * Finds out whether an orderer was removed from a channel while it replayed the history.
 *
 * Members report a removal in reply to a frame (`joining/invitations.ts`), but a half-replayed
 * history may list none of the current members. The `info` subject reaches them without their names.
 *
 * Invariant: the reply is not authenticated, so it affects only readiness and health.
 */
import { infoReplyShape, jsonIn, subjectsOf } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import type { OrdererRecord } from './orderer-record.ts';

const QUERY_INTERVAL_TICKS = 50;
/** Longer than an election, after which the replay continues by itself. */
const STALL_MS_MIN = 3_000;
/** Queries overlap, so that a reply on a slow link still counts. */
const REPLY_TIMEOUT_MS = 30_000;

export class StalledJoins {
  readonly #orderer;
  #ticks = 0;

  constructor(orderer: Pick<OrdererRecord, 'ordererName' | 'ports' | 'subjects' | 'channels'>) {
    this.#orderer = orderer;
  }

  tick(): void {
    this.#ticks += 1;
    if (this.#ticks % QUERY_INTERVAL_TICKS !== 0) return;
    for (const channel of this.#orderer.channels()) {
      const { membership, leader, peers } = channel;
      if (membership.isJoining && leader.isMissingFor(STALL_MS_MIN, peers)) this.#query(channel);
    }
  }

  #query(channel: Channel): void {
    const { ordererName, ports, subjects } = this.#orderer;
    const subject = subjectsOf(subjects.prefix, ordererName).info(channel.name);
    ports.bus.request(subject, new Uint8Array(0), { timeoutMs: REPLY_TIMEOUT_MS }, (outcome) => {
      const info = outcome.kind === 'reply' ? jsonIn(outcome.message) : null;
      if (!infoReplyShape.accepts(info) || info.channelId !== channel.identity.channelId) return;
      // Without a quorum check, the reply could predate the block that added this orderer.
      const isConfirmed = info.state === 'leader' && info.leader !== null;
      const isListed = [...info.members, ...info.voters].some(({ name }) => name === ordererName);
      if (isConfirmed && !isListed) channel.membership.cancelStalledJoin(info.configNumber);
    });
    ports.bus.flush();
  }
}
