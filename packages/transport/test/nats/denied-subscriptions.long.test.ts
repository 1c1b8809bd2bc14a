import { writeFileSync } from 'node:fs';
import { startNatsServer } from '@cairn/test/support/nats-server';
import { until } from '@cairn/test/support/until';
import { expect, onTestFinished, test } from 'vitest';
import { type Bus, connectNatsBus, type RequestOutcome } from '../../src/index.ts';

const EMPTY = new Uint8Array(0);
const RESTORE_TIMEOUT_MS = 10_000;
/** For requests that must succeed. The default is short, because a denied reply never arrives. */
const REPLY_TIMEOUT_MS = 10_000;

function configurationOf(allowed: string): string {
  const member = { user: 'member', password: 'secret', permissions: { subscribe: [allowed] } };
  const users = [member, { user: 'sender', password: 'secret' }];
  return JSON.stringify({ authorization: { users } }, null, 2);
}

/** Starts a server on which `member` may subscribe only to `allowed`. */
async function startServer(allowed: string) {
  const server = await startNatsServer({ configuration: configurationOf(allowed) });
  onTestFinished(() => server.stop());
  const errors: string[] = [];
  const connect = async (user: string) => {
    const bus = await connectNatsBus({
      servers: [server.url],
      credentials: { kind: 'password', user, password: 'secret' },
      name: user,
      onError: (text) => errors.push(text),
    });
    onTestFinished(() => bus.close());
    return bus;
  };
  const countLogged = (text: string) => server.log().split(text).length - 1;
  const allow = async (subject: string) => {
    const reloads = countLogged('Reloaded server configuration');
    writeFileSync(/configuration file: (\S+)/.exec(server.log())![1]!, configurationOf(subject));
    process.kill(server.pid, 'SIGHUP');
    await until('NATS has reloaded', () => countLogged('Reloaded server configuration') > reloads);
  };
  const [member, sender] = [await connect('member'), await connect('sender')];
  return { member, sender, errors, allow, countLogged };
}

const ping = (bus: Bus) => new Promise<void>((done) => bus.ping!(done));

const request = (bus: Bus, subject: string, timeoutMs: number) =>
  new Promise<RequestOutcome>((done) => bus.request(subject, EMPTY, { timeoutMs }, done));

const isServed = async (bus: Bus, subject: string, timeoutMs = 500) =>
  (await request(bus, subject, timeoutMs)).kind === 'reply';

const serve = (bus: Bus, subject: string, options: { queue?: string } = {}) =>
  bus.subscribe(subject, ({ reply }) => void bus.publish(reply!, EMPTY), options);

test.each([
  ['a revoked subscription', '>', {}],
  ['a revoked queue subscription', '>', { queue: 'members' }],
  ['a denied subscription', 'other', {}],
  ['a denied queue subscription', 'other', { queue: 'members' }],
])('%s is restored with its permission', async (_, allowed, options) => {
  const { member, sender, errors, allow } = await startServer(allowed);
  serve(member, 'work', options);
  await ping(member);
  await allow('other');
  expect(await isServed(sender, 'work')).toBe(false);
  await allow('>');
  await until('the member serves', () => isServed(sender, 'work'), RESTORE_TIMEOUT_MS);
  expect(errors).toEqual(['permissions violation: subscription to work']);
});

test('a client receives replies again after its inbox was revoked', async () => {
  const { member, sender, allow } = await startServer('>');
  serve(sender, 'work');
  await ping(sender);
  expect(await isServed(member, 'work', REPLY_TIMEOUT_MS)).toBe(true);
  await allow('other');
  expect(await isServed(member, 'work')).toBe(false);
  await allow('>');
  await until('a reply arrives', () => isServed(member, 'work'), RESTORE_TIMEOUT_MS);
});

test('retries cover few subjects until one is accepted, and omit closed ones', async () => {
  const { member, sender, errors, allow, countLogged } = await startServer('other');
  const subjects = Array.from({ length: 200 }, (_, at) => `work.${at}`);
  const closed = serve(member, 'work.closed');
  for (const subject of ['forbidden', ...subjects]) serve(member, subject);
  await ping(member);
  closed.close();
  await until('two retries were denied', () => countLogged('Subscription Violation') >= 202 + 8);
  expect(countLogged('Subscription Violation')).toBeLessThan(202 + 40);
  await allow('work.*');
  await until('the member serves', () => isServed(sender, 'work.199'), RESTORE_TIMEOUT_MS);
  const served = await Promise.all(
    subjects.map((subject) => isServed(sender, subject, REPLY_TIMEOUT_MS)),
  );
  expect(served).toEqual(subjects.map(() => true));
  expect(await isServed(sender, 'work.closed')).toBe(false);
  expect(errors).toHaveLength(202);
});

test('a retry does not duplicate a subscription to the same subject that is allowed', async () => {
  const { member, sender, countLogged } = await startServer('work members');
  let received = 0;
  member.subscribe('work', () => received++, { queue: 'members' });
  member.subscribe('work', () => received++, { queue: 'strangers' });
  await until('a retry was denied', () => countLogged('Subscription Violation') >= 2);
  sender.publish('work', EMPTY);
  await ping(sender);
  await ping(member);
  expect(received).toBe(1);
});
