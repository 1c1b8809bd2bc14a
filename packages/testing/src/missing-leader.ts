/**
 * Replies to clients in place of orderers that have lost their quorum. A sole voter is always its
 * own leader, so the orderer of a test ledger cannot produce these replies itself.
 */
import { type Bus, headerNames, rejectionMessage } from '@cairn/transport';
import type { MemoryBroker } from './memory/broker.ts';
import { encodeHeaders } from './memory/connection.ts';

export class MissingLeader {
  readonly #broker: MemoryBroker;
  /** The inboxes of the streams that were opened since the last outage. */
  readonly #streams = new Set<string>();
  #isMissing = false;

  constructor(broker: MemoryBroker) {
    this.#broker = broker;
  }

  /** Like an orderer without a leader, ends the open streams. */
  start(): void {
    this.#isMissing = true;
    for (const inbox of this.#streams) this.#reject(inbox);
    this.#streams.clear();
  }

  end(): void {
    this.#isMissing = false;
  }

  intercept(bus: Bus): void {
    const publish = bus.publish.bind(bus);
    bus.publish = (subject, payload, options) => {
      const reply = options?.reply;
      if (reply == null) return publish(subject, payload, options);
      if (this.#isMissing) {
        this.#reject(reply);
        return true;
      }
      if (options?.headers?.[headerNames.paced] !== undefined) this.#streams.add(reply);
      return publish(subject, payload, options);
    };
  }

  #reject(inbox: string): void {
    const { payload, headers } = rejectionMessage('NO_LEADER', 'The channel has no leader.');
    const headerBlock = encodeHeaders({ ...headers, [headerNames.refusal]: 'NO_LEADER' });
    this.#broker.inject({ subject: inbox, payload, reply: null, headerBlock });
  }
}
