/** How long a key rotation makes others wait, in virtual time. */
import { expect, test } from 'vitest';
import { Deployment } from './deployment.ts';

test('a rotation right after another voter was killed is rejected without retries', async () => {
  const it = await Deployment.start('oneOwner');
  it.host.kill(it.names.third);
  const startMs = it.host.world.nowMs;
  const { text } = await it.run('orderer rotate-key {first}');
  expect(text).toContain('would lose its quorum without orderer1');
  expect(it.host.world.nowMs - startMs).toBeLessThan(5_000);
});

test('no submission waits for long while all keys are rotated', async () => {
  const it = await Deployment.start('oneOwner');
  const { world } = it.host;
  it.host.delayMs = () => 20;
  const waitsMs: number[] = [];
  let isRotating = true;
  const rotation = it.launch('orderer rotate-key {first} --all').finally(() => {
    isRotating = false;
  });
  const load = async () => {
    while (isRotating) {
      const startMs = world.nowMs;
      const { exitCode, text } = await it.launch('submit -c trade --author {seed} payment');
      expect(exitCode, text).toBe(0);
      waitsMs.push(world.nowMs - startMs);
    }
  };
  const [{ exitCode, text }] = await it.host.drive(Promise.all([rotation, load()]));
  expect(exitCode, text).toBe(0);
  expect(waitsMs.length).toBeGreaterThan(10);
  expect(Math.max(...waitsMs)).toBeLessThan(5_000);
});
