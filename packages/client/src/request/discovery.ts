/** Finds the running orderers and their channels through NATS service discovery (ADR-32). */
import { isName } from '@cairn/ledger';
import type { Cancellable, Clock } from '@cairn/platform/clock';
import { type Bus, jsonIn, type RequestOutcome, refusalIn, serviceName } from '@cairn/transport';

export interface DiscoveryPorts {
  readonly bus: Bus;
  readonly clock: Clock;
}

/** The channel and orderer in a service's metadata. The orderer's own service has no channel. */
export interface DiscoveredService {
  readonly channel?: string;
  readonly orderer: string;
}

/** Discovery ends after this time without a reply. */
const QUIET_MS = 100;
const DISCOVERY_MS_MAX = 500;
const DENIAL_WAIT_MS = 2_000;
/** Every orderer replies on this subject, regardless of its channels. */
export const PING = `$SRV.PING.${serviceName}`;
const NOTHING = new Uint8Array(0);

/** Sends an empty request immediately. */
export function probe(
  bus: Bus,
  subject: string,
  timeoutMs: number,
  done: (outcome: RequestOutcome) => void,
): Cancellable {
  const request = bus.request(subject, NOTHING, { timeoutMs }, done);
  bus.flush();
  return request;
}

/** Returns every service that replies to `$SRV.PING`. */
export function discover({ bus, clock }: DiscoveryPorts): Promise<readonly DiscoveredService[]> {
  return new Promise((resolve) => {
    const places: DiscoveredService[] = [];
    const inbox = bus.createInbox();
    let quiet = clock.after(DISCOVERY_MS_MAX, finish);
    const longest = clock.after(DISCOVERY_MS_MAX, finish);
    const subscription = bus.subscribe(inbox, (message) => {
      const place = parseServiceMetadata(jsonIn(message));
      if (place !== null) places.push(place);
      quiet.cancel();
      quiet = clock.after(QUIET_MS, finish);
    });
    bus.publish(PING, NOTHING, { reply: inbox });
    bus.flush();
    function finish(): void {
      quiet.cancel();
      longest.cancel();
      subscription.close();
      resolve(places);
    }
  });
}

export const isDenied = (outcome: RequestOutcome): boolean =>
  outcome.kind === 'reply' && refusalIn(outcome.message)?.error.code === 'NOT_ALLOWED';

/** Returns true if NATS denies discovery to this login. `discover` then finds nothing. */
export const isDiscoveryDenied = ({ bus }: DiscoveryPorts): Promise<boolean> =>
  new Promise<RequestOutcome>((done) => probe(bus, PING, DENIAL_WAIT_MS, done)).then(isDenied);

const isValidName = (name: unknown): name is string => typeof name === 'string' && isName(name);

function parseServiceMetadata(value: unknown): DiscoveredService | null {
  const { channel, orderer } = Object(Object(value).metadata);
  if (!isValidName(orderer) || !isValidName(channel ?? orderer)) return null;
  return channel === undefined ? { orderer } : { channel, orderer };
}
