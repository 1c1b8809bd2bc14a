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
  rejectionIn,
  type Subjects,
  signOperatorRequest,
} from '@cairn/transport';
import { PING_SUBJECT } from '../routing/discovery.ts';

/** The connection and timeouts for requests to a single orderer. */
export interface AdministrationPorts {
  readonly bus: Pick<Bus, 'request' | 'flush'>;
  readonly subjects: Subjects;
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** Extends `timeoutMs` up to this limit while all orderers are slow. */
  readonly patienceMs?: number;
  /** Signs requests to orderers that have the `operators` setting. */
  readonly operator?: {
    /** Returns the keys to try, in order. Called only if an orderer requires a signature. */
    signers(): readonly Signer[];
    readonly random: Random;
  };
}

/** Retries are needed because a new orderer's subscriptions take time to reach every server. */
const ATTEMPTS_MAX = 5;
const RETRY_DELAY_MS = 100;

/**
 * Sends an administrative request to one orderer. Resolves with the reply, or null if there is
 * none. Rejects with a `CairnError` on an error.
 */
export async function administer(
  orderer: string,
  verb:
    | 'join'
    | 'leave'
    | 'transfer'
    | 'drain'
    | 'undrain'
    | 'backup'
    | 'backup-finish'
    | 'download'
    | 'recover',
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
  const rejected = reply && rejectionIn(reply);
  if (rejected !== null) throw new CairnError(rejected);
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
    await new Promise<void>((resolve) => ports.clock.after(RETRY_DELAY_MS, resolve));
  }
}

type AdminRequestPorts = Pick<AdministrationPorts, 'bus' | 'clock' | 'timeoutMs' | 'patienceMs'>;

const pings = new WeakMap<object, { readonly sentMs: number; readonly ended: Promise<unknown> }>();

/** Waits for the quickest orderer. Every channel replies, so concurrent callers share a ping. */
function pingAny({ bus, clock, timeoutMs }: AdminRequestPorts, limitMs: number): Promise<unknown> {
  const [recent, sentMs] = [pings.get(bus), clock.monotonicMs()];
  if (recent !== undefined && sentMs - recent.sentMs < timeoutMs / 2) return recent.ended;
  const ended = requestOnce(PING_SUBJECT, new Uint8Array(0), { bus, clock, timeoutMs: limitMs });
  pings.set(bus, { sentMs, ended });
  return ended;
}

/**
 * With `patienceMs`, an orderer counts as silent only once a much later ping has received its pong.
 * One orderer that hangs then costs little time, and a slow network is not taken for an outage.
 */
export function requestOnce(
  subject: string,
  payload: Uint8Array,
  ports: AdminRequestPorts,
  headers?: HeaderRecord,
): Promise<RequestOutcome> {
  const { bus, clock, timeoutMs, patienceMs = 0 } = ports;
  return new Promise((resolve) => {
    const giveUp = (): void => {
      request.cancel();
      resolve({ kind: 'timeout' });
    };
    const ping = () => void pingAny(ports, patienceMs).then(giveUp, giveUp);
    const overdue = patienceMs > timeoutMs ? clock.after(timeoutMs, ping) : null;
    const options = { timeoutMs: Math.max(timeoutMs, patienceMs), ...(headers && { headers }) };
    const request = bus.request(subject, payload, options, (outcome) => {
      overdue?.cancel();
      resolve(outcome);
    });
    bus.flush();
  });
}
