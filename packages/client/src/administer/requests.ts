/** Administrative requests to a specific orderer, on `cairn.admin.<orderer>.<verb>`. */
import { type Signer, toHex, utf8 } from '@cairn/ledger';
import type { Clock, Random } from '@cairn/platform/clock';
import {
  type Bus,
  type BusMessage,
  CairnError,
  CHALLENGE_BYTES,
  cairnError,
  type HeaderRecord,
  headerNames,
  type RequestOutcome,
  refusalIn,
  type Subjects,
  signOperatorRequest,
} from '@cairn/transport';

export interface AdministrationPorts {
  readonly bus: Pick<Bus, 'request' | 'flush'>;
  readonly subjects: Subjects;
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** Signs requests to orderers that have the `operators` setting. */
  readonly operator?: {
    /** Returns the keys to try, in order. Called only if an orderer asks for a signature. */
    signers(): readonly Signer[];
    readonly random: Random;
  };
}

/** Retries are needed because a new orderer's subscriptions take time to reach every server. */
const ATTEMPTS_MAX = 5;
const RETRY_MS = 100;

/** Resolves with the reply, or null if there is none. Rejects with a `CairnError` on an error. */
export async function administer(
  orderer: string,
  verb: 'join' | 'leave' | 'transfer' | 'drain' | 'undrain' | 'backup' | 'recover',
  body: object,
  ports: AdministrationPorts,
): Promise<BusMessage | null> {
  const subject = ports.subjects.admin(orderer, verb);
  const payload = utf8(JSON.stringify(body));
  let reply = await requestWithRetries(subject, payload, ports);
  const { operator } = ports;
  if (operator !== undefined && challengeIn(reply) !== undefined) {
    // All keys sign the same nonce, so forged rejections cannot make the request run twice.
    const nonce = toHex(operator.random.bytes(CHALLENGE_BYTES));
    const request = { challenge: challengeIn(reply)!, nonce, subject, payload };
    for (const signer of operator.signers()) {
      const headers = signOperatorRequest(signer, request);
      reply = await requestWithRetries(subject, payload, ports, headers);
      if (challengeIn(reply) === undefined) break;
    }
  }
  const refused = reply && refusalIn(reply);
  if (refused !== null) throw new CairnError(refused);
  return reply;
}

const challengeIn = (reply: BusMessage | null) =>
  reply?.header(headerNames.challenge)?.match(/^[0-9a-f]{1,128}$/)?.[0];

async function requestWithRetries(
  subject: string,
  payload: Uint8Array,
  ports: AdministrationPorts,
  headers?: HeaderRecord,
): Promise<BusMessage | null> {
  for (let attempt = 1; ; attempt++) {
    const outcome = await requestOnce(subject, payload, ports, headers);
    if (outcome.kind === 'disconnected') throw cairnError('DISCONNECTED');
    if (outcome.kind === 'reply') return outcome.message;
    if (outcome.kind === 'timeout' || attempt === ATTEMPTS_MAX) return null;
    await new Promise<void>((resolve) => ports.clock.after(RETRY_MS, resolve));
  }
}

export function requestOnce(
  subject: string,
  payload: Uint8Array,
  { bus, timeoutMs }: Pick<AdministrationPorts, 'bus' | 'timeoutMs'>,
  headers?: HeaderRecord,
): Promise<RequestOutcome> {
  return new Promise((resolve) => {
    bus.request(subject, payload, { timeoutMs, ...(headers && { headers }) }, resolve);
    bus.flush();
  });
}
