/** Administrative requests to a specific orderer, on `cairn.admin.<orderer>.<verb>`. */
import { utf8 } from '@cairn/ledger';
import type { Clock } from '@cairn/platform/clock';
import {
  type Bus,
  type BusMessage,
  CairnError,
  cairnError,
  type RequestOutcome,
  refusalIn,
  type Subjects,
} from '@cairn/transport';

export interface AdministrationPorts {
  readonly bus: Pick<Bus, 'request' | 'flush'>;
  readonly subjects: Subjects;
  readonly clock: Clock;
  readonly timeoutMs: number;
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
  for (let attempt = 1; ; attempt++) {
    const payload = utf8(JSON.stringify(body));
    const outcome = await requestOnce(ports.subjects.admin(orderer, verb), payload, ports);
    if (outcome.kind === 'disconnected') throw cairnError('DISCONNECTED');
    if (outcome.kind === 'reply') {
      const refused = refusalIn(outcome.message);
      if (refused !== null) throw new CairnError(refused);
      return outcome.message;
    }
    if (outcome.kind === 'timeout' || attempt === ATTEMPTS_MAX) return null;
    await new Promise<void>((resolve) => ports.clock.after(RETRY_MS, resolve));
  }
}

export function requestOnce(
  subject: string,
  payload: Uint8Array,
  { bus, timeoutMs }: Pick<AdministrationPorts, 'bus' | 'timeoutMs'>,
): Promise<RequestOutcome> {
  return new Promise((resolve) => {
    bus.request(subject, payload, { timeoutMs }, resolve);
    bus.flush();
  });
}
