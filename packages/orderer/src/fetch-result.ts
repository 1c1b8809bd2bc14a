/** The result of a `fetch` request to another orderer, and the search of several members for one. */
import { utf8Decode } from '@cairn/ledger';
import { parseJson } from '@cairn/transport';

/** The bytes of a `found` result are unverified. */
export type FetchResult =
  | { readonly kind: 'found'; readonly bytes: Uint8Array }
  | { readonly kind: 'rejected'; readonly bytes: null; code: unknown; cause: unknown }
  | { readonly kind: 'silent'; readonly bytes: null };

export type FetchCallback = (result: FetchResult) => void;

/** Sends a `fetch` request, such as a block number or `config`, to another orderer. */
export type Fetch = (to: string, channel: string, request: string, done: FetchCallback) => void;

const OPENING_BRACE = 0x7b;

/** Classifies a reply, which is null if there was none. Only an error reply is a JSON object. */
export function toFetchResult(reply: Uint8Array | null): FetchResult {
  if (reply === null) return { kind: 'silent', bytes: null };
  const json = reply[0] === OPENING_BRACE ? parseJson(utf8Decode(reply) ?? '') : null;
  const { error }: Record<string, unknown> = Object(json);
  const { code, cause }: Record<string, unknown> = Object(error);
  if (code === undefined) return { kind: 'found', bytes: reply };
  return { kind: 'rejected', bytes: null, code, cause };
}

/** Tries one member at a time, for as long as `attempt` calls `next`. */
export function tryEachMember(
  [member, ...others]: readonly string[],
  attempt: (member: string, next: () => void) => void,
  exhausted: () => void,
): void {
  if (member === undefined) exhausted();
  else attempt(member, () => tryEachMember(others, attempt, exhausted));
}
