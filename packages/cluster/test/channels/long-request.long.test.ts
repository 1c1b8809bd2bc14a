/**
 * Long requests such as `cairn orderer backup` wait for as long as the serving process is alive.
 */
import { realClock } from '@cairn/client';
import { utf8 } from '@cairn/ledger';
import { startNatsServer, type TestNatsServer } from '@cairn/test/support/nats-server';
import { type Bus, connectNatsBus, type ServiceRequest, subjectsOf } from '@cairn/transport';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Administration } from '../../src/channels/administration.ts';
import { requestLong } from '../../src/channels/long-request.ts';
import type { Connection } from '../../src/connection.ts';
import { backUp } from '../../src/lifecycle/backup.ts';

/** A stall of NATS or of this process for most of this time looks like a stopped orderer. */
const TIMEOUT_MS = 4_000;
let server: TestNatsServer;
let bus: Bus;
beforeAll(async () => {
  server = await startNatsServer();
  bus = await connectNatsBus({
    servers: [server.url],
    credentials: { kind: 'none' },
    name: 'test',
  });
});
afterAll(async () => {
  await bus.close();
  await server.stop();
});

const subjects = subjectsOf('cairn');

/** Starts a fake orderer on its own connection that serves only backups. */
async function serveBackups(orderer: string, handle: (request: ServiceRequest) => void) {
  const own = await connectNatsBus({
    servers: [server.url],
    credentials: { kind: 'none' },
    name: orderer,
  });
  const endpoint = { name: 'backup', subject: subjects.admin(orderer, 'backup'), handle };
  own.serve({ version: '0.0.0', description: '', metadata: { orderer }, endpoints: [endpoint] });
  // After this round trip, the server has the subscriptions, so another connection can reach them.
  await new Promise((resolve) => own.request('nobody', utf8(''), { timeoutMs: 30_000 }, resolve));
  return own;
}

function request(orderer: string): Promise<unknown> {
  const patient = { bus, subjects, clock: realClock, timeoutMs: TIMEOUT_MS };
  return requestLong(orderer, 'backup', { ...patient, patient } as unknown as Connection);
}

test('a request waits for an orderer that works longer than the timeout', async () => {
  const own = await serveBackups('orderer1', (survey) => {
    setTimeout(() => survey.respond(utf8('{"path":"/copy"}')), 2 * TIMEOUT_MS);
  });
  expect(await request('orderer1')).toEqual({ path: '/copy' });
  await own.close();
});

test('the wait ends when the process exits, even if another process takes its name', async () => {
  let next: Promise<Bus> | null = null;
  const own: Bus = await serveBackups('orderer2', () => {
    next = own.close().then(() => serveBackups('orderer2', () => {}));
  });
  await expect(request('orderer2')).rejects.toMatchObject({
    code: 'NO_ANSWER',
    message: expect.stringMatching(/^orderer2 stopped or lost its connection .* 4 s/),
  });
  await (await next!).close();
});

test('an orderer that is paused from the start gets no request, and the wait ends', async () => {
  const received: string[] = [];
  const paused = await serveBackups('bystander', () => {});
  paused.subscribe(subjects.admin('orderer3', '*'), ({ subject }) => received.push(subject));
  await expect(request('orderer3')).rejects.toMatchObject({ code: 'NO_ANSWER' });
  expect(received).toEqual([subjects.admin('orderer3', 'backup-progress')]);
  await paused.close();
}, 30_000);

test('a backup fails if a running orderer has lost the request, but not while it is queued', async () => {
  const own = await serveBackups('orderer4', () => {});
  // Polls are a second apart, so the backup is queued for longer than the timeout.
  const queuedPolls = TIMEOUT_MS / 1_000 + 1;
  let polls = 0;
  own.subscribe(subjects.admin('orderer4', 'backup-progress'), ({ reply }) =>
    own.publish(reply!, utf8(JSON.stringify({ pending: ++polls <= queuedPolls ? 1 : 0 }))),
  );
  const patient = { bus, subjects, clock: realClock, timeoutMs: TIMEOUT_MS };
  const context = {
    ...patient,
    patient,
    observer: new AbortController(),
  } as unknown as Administration;
  const backup = backUp({ orderer: 'orderer4', to: undefined, onProgress: () => {} }, context);
  await expect(backup).rejects.toThrow(/the request or its reply was lost/);
  expect(polls).toBeGreaterThan(queuedPolls + TIMEOUT_MS / 1_000);
  await own.close();
}, 30_000);
