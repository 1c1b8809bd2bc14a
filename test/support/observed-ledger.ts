/** A test ledger with connections that record their requests, to show what an option changes. */
import { startTestLedger } from '@cairn/testing';
import { MemoryBroker, type MemoryBus } from '@cairn/testing/memory';
import { vi } from 'vitest';

export interface ObservedBus {
  readonly bus: MemoryBus;
  /** One line per request: its subject, headers and payload. */
  readonly requests: string[];
}

export async function startObservedLedger() {
  const connecting = vi.spyOn(MemoryBroker.prototype, 'connect');
  const ledger = await startTestLedger({ channels: ['mychannel', 'other'] });
  const broker = connecting.mock.contexts[0] as MemoryBroker;
  connecting.mockRestore();
  let count = 0;
  /** Requests for which `isLost` returns true time out instead of reaching the orderer. */
  const observe = (isLost: (subject: string) => boolean = () => false): ObservedBus => {
    const bus = broker.connect({ name: `observed${count++}` });
    const requests: string[] = [];
    const send = bus.request.bind(bus);
    bus.subscribe('lost', () => {});
    bus.request = (subject, payload, options, done) => {
      const text = Buffer.from(payload).toString('latin1');
      requests.push(`${subject} ${JSON.stringify(options.headers)} ${text}`);
      return send(isLost(subject) ? 'lost' : subject, payload, options, done);
    };
    // Discovery publishes its request, because it expects many replies.
    const publish = bus.publish.bind(bus);
    bus.publish = (subject, ...rest) => publish(isLost(subject) ? 'lost' : subject, ...rest);
    return { bus, requests };
  };
  return { ...ledger, observe };
}

export type ObservedLedger = Awaited<ReturnType<typeof startObservedLedger>>;
