/**
 * A client's request to commit one transaction under one id, and the outcome that the client
 * received.
 */
export interface Place {
  readonly block: number;
  readonly index: number;
  readonly blockHash: string;
}

/**
 * The ways to sign a transaction invalidly: not at all, with an unauthorized key, or by forgery.
 */
export type InvalidSigner = 'none' | 'stranger' | 'forged';

export interface ClientRequest {
  readonly number: number;
  readonly client: string;
  readonly channel: string;
  readonly id: string;
  readonly payload: Uint8Array;
  /** The deadline of a single attempt, or null to retry until the outcome is known. */
  readonly onceWithinMs: number | null;
  /** The transaction is invalid and must never appear in a block. */
  readonly isInvalid: boolean;
  /** How to sign the transaction invalidly. If null, the channel's writer (if any) signs it. */
  readonly invalidSigner: InvalidSigner | null;
  attempts: number;
  /** An attempt ended with an unknown outcome, so the transaction may be in the chain. */
  uncertain: boolean;
  outcome: 'open' | 'committed' | 'conflict' | 'refused' | 'unknown';
  place: Place | null;
}

export function newRequest(
  made: Pick<
    ClientRequest,
    'number' | 'client' | 'channel' | 'id' | 'payload' | 'onceWithinMs' | 'isInvalid'
  > & { readonly invalidSigner?: InvalidSigner },
): ClientRequest {
  // Listing the fields is faster than a spread, and runs create many requests.
  const { number, client, channel, id, payload, onceWithinMs, isInvalid } = made;
  const { invalidSigner = null } = made;
  return {
    number,
    client,
    channel,
    id,
    payload,
    onceWithinMs,
    isInvalid,
    invalidSigner,
    attempts: 0,
    uncertain: false,
    outcome: 'open',
    place: null,
  };
}
