/** An operator who holds every key rewrites a real ledger, and outside witnesses expose it. */
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { verifyProof } from '@cairn/client/verification';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../support/cluster.ts';
import { temporaryFolder } from '../support/folder.ts';
import { policyOf, startThreeWitnesses } from '../support/mock-witness.ts';
import { recordingTerminal, run } from '../support/session.ts';
import { until } from '../support/until.ts';
import { commandsIn } from './support.ts';

test('a rewritten history verifies without a policy and fails with one', async () => {
  const cluster = await startCluster({ orderers: 1 });
  onTestFinished(() => cluster.close());
  const { done } = commandsIn(cluster.directory);
  const folder = temporaryFolder();
  const save = (name: string, content: string | Uint8Array): string => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  const channel = ['-c', 'mychannel'];
  const genesis = ['--genesis', save('genesis', cluster.genesis())];
  const witness = ['witness', ...genesis, '--log-key', join(folder, 'log.nk'), '--json'];
  const logKeyOf = async (...state: string[]): Promise<string> =>
    JSON.parse(await done(...witness, '--registration', ...state)).logs[0].vkey;
  const logKey = await logKeyOf();
  const witnesses = await startThreeWitnesses(logKey);
  const auditPolicy = ['--policy', save('audit.policy', policyOf(logKey, witnesses))];

  async function collect(data: string, ...more: string[]) {
    const { terminal, out } = recordingTerminal();
    const controller = new AbortController();
    const words = [...witness, '--dir', cluster.directory, '--data', join(folder, data), ...more];
    words.push('--port', '0', '--interval-ms', '100');
    const ended = run(words, { terminal, signal: controller.signal });
    const stop = async () => {
      controller.abort();
      expect(await ended).toBe(0);
    };
    onTestFinished(stop);
    const { url } = JSON.parse(await until('the witness has started', () => out[0]));
    return { url, stop, events: () => out.map((line) => JSON.parse(line)) };
  }
  const submit = (id: string, payload: string) => done('submit', ...channel, '--id', id, payload);
  const prove = (...more: string[]) => done('prove', 'payment-17', ...channel, ...more);
  /** Returns the proven payload, or the reason for rejecting the proof. */
  function verify(proof: string, ...files: string[]): string {
    const read = (flag: string) => readFileSync(files[files.indexOf(flag) + 1]!, 'utf8');
    try {
      const { payload } = verifyProof(proof, {
        genesis: cluster.genesis(),
        ...(files.includes('--state') && { state: read('--state') }),
        ...(files.includes('--policy') && { policy: read('--policy') }),
      });
      return Buffer.from(payload ?? []).toString();
    } catch (error) {
      return String(error);
    }
  }

  const { data } = cluster.place('orderer1');
  const backup = join(folder, 'backup');
  async function restartAfter(change: () => unknown): Promise<void> {
    await cluster.stop('orderer1');
    await change();
    await cluster.start('orderer1');
  }
  await submit('payment-16', 'pay 1 to carol');
  await restartAfter(() => cpSync(data, backup, { recursive: true }));
  await cluster.settled();
  await submit('payment-17', 'pay 5 to alice');
  const honest = await collect('honest', ...auditPolicy);
  const original = await prove('--witness', honest.url);
  expect(verify(original, ...auditPolicy)).toBe('pay 5 to alice');
  await until('every witness holds the payment', async () => {
    const health = await (await fetch(`${honest.url}/healthz`)).text();
    return JSON.parse(health).channels[0].witnesses.every(({ size }: { size: number }) => size > 2);
  });
  await honest.stop();

  // The operator copies the backup into place, so the origin stays the same.
  await restartAfter(() => {
    rmSync(data, { recursive: true });
    cpSync(backup, data, { recursive: true });
  });
  await cluster.settled();
  await submit('payment-17', 'pay 500 to mallory');
  await submit('payment-18', 'pay 2 to bob');
  const unwitnessed = await prove();
  expect(verify(unwitnessed)).toBe('pay 500 to mallory');
  expect(verify(unwitnessed, ...auditPolicy)).toContain('log key');

  // The operator also has the log key, but no honest witness cosigns.
  const rejecting = await collect('second', ...auditPolicy);
  await until('every witness refuses', () => {
    return rejecting.events().filter(({ code }) => code === 'OTHER_HISTORY').length === 3;
  });
  await rejecting.stop();

  // One colluding witness is not a quorum.
  witnesses[0].forget();
  const ownPolicy = ['--policy', save('own.policy', policyOf(logKey, witnesses, 1))];
  const colluding = await collect('second', ...ownPolicy);
  const forged = await prove('--witness', colluding.url);
  expect(verify(forged)).toBe('pay 500 to mallory');
  expect(verify(forged, ...auditPolicy)).toContain('quorum');
  await colluding.stop();

  // A recovery starts a new origin, which honest witnesses cosign as an unrelated log.
  await restartAfter(async () => {
    rmSync(data, { recursive: true });
    await done('orderer', 'restore', backup, '--to', data);
  });
  await cluster.waitForNats();
  await done('recover', ...channel, '--yes');
  await submit('payment-17', 'pay 900 to mallory');
  const state = ['--state', save('state', await done('channel', 'info', ...channel, '--state'))];
  const newLogKey = await logKeyOf(...state);
  for (const each of witnesses) each.register(newLogKey);
  const newPolicy = ['--policy', save('new.policy', policyOf(newLogKey, witnesses))];
  const recovered = await collect('honest', ...newPolicy, ...state);
  const rewritten = await prove('--witness', recovered.url, ...state);
  expect(verify(rewritten, ...state)).toBe('pay 900 to mallory');
  expect(verify(rewritten, ...state, ...newPolicy)).toBe('pay 900 to mallory');
  expect(verify(rewritten, ...state, ...auditPolicy)).toContain('no "log" line');
  const report = await until('the origins are compared', () =>
    recovered.events().find(({ event }) => event === 'previousOrigin'),
  );
  expect(report.isExtended).toBe(false);
}, 180_000);

test('the trusted state is printed once the voters have signed their first checkpoint', async () => {
  const cluster = await startCluster({ orderers: 3 });
  onTestFinished(() => cluster.close());
  for (const name of cluster.names) await cluster.kill(name);
  await cluster.launch('orderer1');
  await until('orderer1 is running', () => cluster.readiness('orderer1'));
  const { done } = commandsIn(cluster.directory);
  const state = done('channel', 'info', '-c', 'mychannel', '--state', '--timeout-ms', '60000');
  // One voter cannot sign a checkpoint, so the command must still be waiting.
  expect(await Promise.race([state, sleep(3_000, 'waiting')])).toBe('waiting');
  await cluster.start('orderer2');
  expect(JSON.parse(await state)).toHaveProperty('checkpoint');
}, 120_000);
