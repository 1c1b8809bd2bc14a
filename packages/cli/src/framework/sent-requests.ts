/**
 * Recognizes the NATS requests that can change a ledger or an orderer. They are recognized on the
 * connection, so that no command can send one without `Effects` knowing about it.
 */
import { UNUSED_CHANNEL_ID } from '@cairn/cluster';
import { readTransaction, TRANSACTION_PREFIX_BYTES } from '@cairn/ledger';
import {
  type BusMessage,
  decodeBatch,
  type HeaderRecord,
  headerNames,
  isReceipt,
  jsonIn,
  parseJson,
  type RequestOutcome,
  rejectionIn,
} from '@cairn/transport';

export interface ChangeRequest {
  /** `configure`, or the verb of an administrative request. */
  readonly verb: string;
  /** The channel whose settings are changed, or the orderer that receives the request. */
  readonly target: string;
  readonly channel: string | undefined;
  /** True if sending the request again would repeat its effect. */
  readonly isRelative: boolean;
}

/** Backups are omitted, because they change no ledger and report their own interruption. */
const CHANGE_SUBJECT =
  /^[^.]+\.(?:admin\.([^.]+)\.(join|leave|transfer|drain|undrain|recover)|([^.]+)\.configure)$/;

export const isSubmission = (subject: string): boolean =>
  /^[^.]+\.[^.]+\.(submit|batch)(\.|$)/.test(subject);

/** Returns null for a query, a dry run or a probe of permissions. */
export function changeRequestOf(subject: string, payload: Uint8Array): ChangeRequest | null {
  const match = CHANGE_SUBJECT.exec(subject);
  if (match === null || payload.length === 0) return null;
  const [, orderer, verb = 'configure', configured] = match;
  const body: Record<string, unknown> = Object(parseJson(Buffer.from(payload).toString()));
  const isQuery = body.step === 'ask' || (verb === 'recover' && body.hash === null);
  if (isQuery || body.dryRun === true || body.channelId === UNUSED_CHANNEL_ID) return null;
  const channel = configured ?? (typeof body.channel === 'string' ? body.channel : undefined);
  const isRelative = verb === 'transfer' && body.to === null;
  return { verb, target: orderer ?? configured!, channel, isRelative };
}

/** Returns the transaction ids in a submission, including any that the client generated. */
export function submittedIds(payload: Uint8Array, headers: HeaderRecord = {}): string[] {
  const id = headers[headerNames.transactionId];
  if (id !== undefined) return [id];
  const batch = decodeBatch(payload);
  if ('code' in batch) return [];
  const { bytes, bounds } = batch;
  return Array.from(
    bounds.subarray(1),
    (end, at) => readTransaction(bytes, bounds[at]! + TRANSACTION_PREFIX_BYTES, end).id,
  );
}

/** Classifies the outcome of one attempt. After a server error, the request may still take effect. */
export function verdictOf(outcome: RequestOutcome): 'accepted' | 'rejected' | 'unknown' {
  if (outcome.kind === 'noResponders') return 'rejected';
  if (outcome.kind !== 'reply') return 'unknown';
  const rejection = rejectionIn(outcome.message);
  if (rejection === null) return 'accepted';
  return rejection.status < 500 ? 'rejected' : 'unknown';
}

export function receiptIn(message: BusMessage) {
  const reply: Record<string, unknown> = Object(jsonIn(message));
  return isReceipt(reply) ? reply : undefined;
}
