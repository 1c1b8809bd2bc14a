import { expect, test } from 'vitest';
import { describeMissingRoutes, routeAddressesIn } from '../../src/machines/routes.ts';

const table = (host: string, id: string | null, ...peers: string[]) => ({
  server: { name: host, host },
  id,
  peers: new Set(peers),
  complaint: '',
});

test('a server needs a route to every other server, not only to one', () => {
  const all = [table('a', 'A', 'B', 'C'), table('b', 'B', 'A'), table('c', 'C', 'A')];
  expect(all.map((each) => describeMissingRoutes(each, all))).toEqual([
    null,
    'The NATS server on b has no route to c.',
    'The NATS server on c has no route to b.',
  ]);
});

test('a route to the previous process of a restarted server does not count', () => {
  const all = [table('a', 'A', 'old B'), table('b', 'B')];
  expect(describeMissingRoutes(all[0]!, all)).toContain('no route to b');
});

test('servers that do not respond are not taken to be connected', () => {
  const all = [table('a', null), table('b', null)];
  expect(describeMissingRoutes(all[0]!, all)).toContain('does not respond');
});

test('a server is not blamed for a peer whose monitoring port is silent', () => {
  const all = [table('a', 'A', 'B'), table('b', null)];
  expect(describeMissingRoutes(all[0]!, all)).toContain('server on b does not respond');
});

test('the addresses of routes have a port, and no password', () => {
  const routes = '[nats://a:6223,"nats://route:secret@b.example:6222", tls://[::1]:7000,nats://c]';
  expect(routeAddressesIn(routes)).toEqual(['a:6223', 'b.example:6222', '[::1]:7000', 'c:6222']);
});
