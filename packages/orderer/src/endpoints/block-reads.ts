/**
 * How requests and streams read a block. They simply read it, and `bringMissing` handles a read that throws.
 *
 *   the block                | what happens                             | if it does not come
 *   ------------------------ | ---------------------------------------- | --------------------------------------
 *   is not visible yet       | the reader waits (`answerWhenVisible`)   | BLOCK_NOT_FOUND, if the leader agrees
 *   is in memory or on disk  | it is read                               |
 *   has left this disk       | it is brought from an archive or another | ARCHIVE_UNREACHABLE or ARCHIVE_DAMAGED
 *                            | member, and the read is repeated         |
 *   is damaged on this disk  | the same, and it is repaired             | DATA_DAMAGED
 *
 * `DATA_DAMAGED` is the answer to a damaged block that no member gives in time. It is also the answer to a request that names this
 * orderer, unless the block was just brought for another reader. Leaving the queue group would not help: with different
 * damage on each member, the group would be empty.
 */
import { clauseOf } from '@cairn/platform';
import type { ServiceRequest } from '@cairn/transport';
import type { NotBrought } from '../archive/reading/old-blocks.ts';
import { damageIn } from '../blocks/damage.ts';
import { elsewhereIn } from '../blocks/elsewhere.ts';
import type { ChannelServices, EndpointContext, Patience, Reader } from './context.ts';
import { respondRefusal, TOO_MANY } from './replies.ts';

/** How long a read waits for such a block: a little less than the client library and other orderers wait for an answer. */
export const OLD_BLOCK_WAIT_MS = 1_800;

const NOT_HERE =
  'This orderer does not have the block, and no leader says whether it exists. Ask again.';
const BEHIND = 'This orderer still lacks blocks that the leader has. Another one answers.';

/** As `answerOrBring`, once the block may be shown here. */
export function answerWhenVisible(
  context: EndpointContext,
  request: ServiceRequest,
  number: number,
  patience: Patience,
  answer: () => void,
): void {
  const { channel, slices } = context;
  const { user, waitMs } = patience;
  const respond = (): void => answerOrBring(context, request, patience, answer);
  let hasWaited = false;
  const done = (isVisible: boolean): void => {
    if (!isVisible) refuseMissing(context, request, number, patience);
    // Thousands of requests may wait for the same block, so each is answered in the turn of its user.
    else if (hasWaited) slices.goOn(user, respond);
    else respond();
  };
  const refusal = channel.visible.whenVisible(number, waitMs, done, user);
  hasWaited = true;
  if (refusal !== null) respondRefusal(request, channel.identity, refusal, { message: TOO_MANY });
}

/** That a block does not exist is known to the leader alone, unless the request is about this orderer. */
function refuseMissing(
  { channel, askLeader }: EndpointContext,
  request: ServiceRequest,
  number: number,
  { user, isShared, whyLeft }: Patience,
): void {
  const { identity } = channel;
  const left = whyLeft();
  if (left !== null) return respondRefusal(request, identity, 'STOPPING', { message: left });
  const missingAt = (height: number) =>
    respondRefusal(request, identity, 'BLOCK_NOT_FOUND', { height });
  if (!isShared) return missingAt(channel.height);
  askLeader(request, user, (answer) => {
    if (answer === null) respondRefusal(request, identity, 'NO_LEADER', { message: NOT_HERE });
    else if (number >= answer.height) missingAt(answer.height);
    else respondRefusal(request, identity, 'NO_ANSWER', { message: BEHIND });
  });
}

/**
 * Runs `answer`, which reads and answers. An error in it ends this request and nothing else. `reader`: null for a request
 * that needs no block.
 */
export function answerOrBring(
  context: ChannelServices,
  request: ServiceRequest,
  reader: Reader | null,
  answer: () => void,
  waitMs = OLD_BLOCK_WAIT_MS,
): void {
  try {
    answer();
  } catch (error) {
    const { clock, slices } = context;
    const sinceMs = clock.monotonicMs();
    const again = (): void => {
      const leftMs = waitMs - (clock.monotonicMs() - sinceMs);
      answerOrBring(context, request, reader, answer, Math.max(0, leftMs));
    };
    bringMissing(context, error, reader, waitMs, (failure) => {
      if (failure === null) slices.goOn(reader!.user, again);
      else refuseRead(context, request, reader, failure);
    });
  }
}

/** Why a read cannot be answered. */
export interface ReadFailure {
  readonly code: 'ARCHIVE_UNREACHABLE' | 'ARCHIVE_DAMAGED' | 'DATA_DAMAGED' | 'INTERNAL';
  readonly message?: string;
  /** The damaged record, in words. */
  readonly damaged?: string;
}

/**
 * A read has thrown `error`. Brings the block that it lacked, and calls `done` with null once the read can be repeated.
 * Nothing is brought without a `reader`. Damage is noted at once, so that it is repaired.
 */
export function bringMissing(
  { channel, ordererName, readFailed }: ChannelServices,
  error: unknown,
  reader: Reader | null,
  waitMs: number,
  done: (failure: ReadFailure | null) => void,
): void {
  const bring = (number: number, failureOf: (why?: NotBrought) => ReadFailure): void => {
    if (reader === null) return done(failureOf());
    // A request that names this orderer is from another one, which asks the members itself.
    const wish = { user: reader.user, waitMs, asksMembers: reader.isShared };
    channel.old.bring(number, (isFound, why) => done(isFound ? null : failureOf(why)), wish);
  };
  const old = elsewhereIn(error);
  if (old !== null) return bring(old, (why) => failureOfArchives(ordererName, old, why));
  const damaged = channel.damage.note(error);
  if (damaged === null) {
    readFailed(error);
    return done({ code: 'INTERNAL' });
  }
  const failure = { code: 'DATA_DAMAGED', damaged } as const;
  const { record, number } = damageIn(error)!.details;
  if (record === 'block' && number !== undefined && reader?.isShared) bring(number, () => failure);
  else done(failure);
}

/** What readers are told about a block that did not come. Addresses of archives are not for them. */
function failureOfArchives(
  ordererName: string,
  number: number,
  { isLost, trouble }: NotBrought = { isLost: false, trouble: null },
): ReadFailure {
  if (trouble === null) return { code: 'ARCHIVE_UNREACHABLE' };
  const clause = clauseOf(trouble.cause);
  if (!isLost) {
    const message = `Block ${number} lies in an archive that ${ordererName} cannot read now: ${clause}. Newer blocks and submissions are not affected.`;
    return { code: 'ARCHIVE_UNREACHABLE', message };
  }
  const message = `Block ${number} is lost in the archive (${clause}), and no orderer has it on disk: it comes back only from a copy of the archive.`;
  return { code: 'ARCHIVE_DAMAGED', message };
}

function refuseRead(
  { channel, ordererName }: ChannelServices,
  request: ServiceRequest,
  reader: Reader | null,
  { code, message, damaged }: ReadFailure,
): void {
  const { name, identity } = channel;
  if (damaged !== undefined) {
    const sentence = `On the disk of ${ordererName}, ${damaged} of ${name} is damaged: ask another orderer.`;
    respondRefusal(request, identity, code, { message: sentence });
  } else if (code === 'ARCHIVE_DAMAGED' && reader?.isShared !== true) {
    // Orderers of 0.4 delete a damaged copy of their own if another one names an error that they do not know.
    respondRefusal(request, identity, 'ARCHIVE_UNREACHABLE', { message, cause: code });
  } else respondRefusal(request, identity, code, { message });
}
