import dns from 'node:dns';
import { expect, onTestFinished, test, vi } from 'vitest';
import { lookUp } from '../../src/nats/name-lookup.ts';

test('localhost keeps its IPv4 address on a network that has only IPv6', async () => {
  const both = [
    { address: '::1', family: 6 },
    { address: '127.0.0.1', family: 4 },
  ];
  vi.spyOn(dns, 'lookup').mockImplementation((...parameters: unknown[]) => {
    const { hints = 0 } = parameters[1] as dns.LookupOptions;
    const done = parameters[2] as (error: null, addresses: dns.LookupAddress[]) => void;
    done(null, hints & dns.ADDRCONFIG ? both.slice(0, 1) : both);
  });
  onTestFinished(() => void vi.restoreAllMocks());
  expect(await lookUp('localhost')).toEqual(both);
  expect(await lookUp('nats.test')).toEqual(both.slice(0, 1));
});
