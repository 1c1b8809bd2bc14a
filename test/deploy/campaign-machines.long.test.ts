/**
 * Mixes an operator's actions with mistakes, on machines with systemd and sshd. Every step checks that:
 *
 * - After exit code 0, every machine matches the directory, and refuses every revoked login and token.
 * - After any other code, removing the mistake and following the printed advice leads to 0.
 * - The command has taken down at most one orderer, and no channel has lost its quorum.
 *
 * CAIRN_CAMPAIGN=full runs 30 sequences instead of two, and CAIRN_SEED selects the first seed.
 * CAIRN_SEEDS=17,40 runs chosen sequences.
 */
import { afterAll, describe, test, vi } from 'vitest';
import { runSteps } from '../docs/story.ts';
import { runStep } from './campaign/mistakes.ts';
import { planSequence, type Step } from './campaign/plan.ts';
import { Site } from './campaign/site.ts';
import { STEP_TIMEOUT_MS } from './support/deployment.ts';
import { whyNoMachines } from './support/machines.ts';

const { CAIRN_CAMPAIGN, CAIRN_SEED = '1', CAIRN_SEEDS } = process.env;
const seeds =
  CAIRN_SEEDS?.split(',').map(Number) ??
  Array.from({ length: CAIRN_CAMPAIGN === 'full' ? 30 : 2 }, (_, at) => Number(CAIRN_SEED) + at);

/** A step often waits for a timeout, so several clusters finish sooner than one, even on two cores. */
const CLUSTERS_MAX = 3;
const SEQUENCES_PER_CLUSTER_MIN = 3;

vi.setConfig({
  // Each step has its own timeout.
  testTimeout: 0,
  hookTimeout: STEP_TIMEOUT_MS,
  maxConcurrency: Math.min(CLUSTERS_MAX, Math.ceil(seeds.length / SEQUENCES_PER_CLUSTER_MIN)),
});

/** Prints a line of progress, or everything that is known about a failure. */
async function runAndReport(site: Site, step: Step, label: string): Promise<void> {
  const title = `${label}: ${step.action}, with ${step.mistake}`;
  const startMs = performance.now();
  [site.history, site.longestWaitMs] = [[], 0];
  try {
    await runStep(site, step);
  } catch (cause) {
    const commands = site.history.map((it) => `$ ${it.command}\n${it.output}[exit ${it.exitCode}]`);
    const message = [`FAILED ${title}`, `${cause}`, JSON.stringify(step), ...commands].join('\n');
    process.stdout.write(`${message}\n`);
    throw new Error(message, { cause });
  }
  const codes = site.history.map(({ exitCode }) => exitCode).join(' ');
  const seconds = Math.round((performance.now() - startMs) / 1_000);
  const waitMs = Math.round(site.longestWaitMs);
  process.stdout.write(`${title}: exit ${codes}; ${seconds} s; longest write ${waitMs} ms\n`);
}

const obstacle = whyNoMachines();

describe.skipIf(obstacle !== null)(`a campaign${obstacle ? ` (${obstacle})` : ''}`, () => {
  /** Sequences reuse a healthy cluster. After a failure, the next sequence installs a new one. */
  const idle: Site[] = [];
  afterAll(() => Promise.all(idle.map((site) => site.deployment.close())));

  test.concurrent.for(seeds)('the sequence of seed %i', async (seed, { annotate }) => {
    const site = idle.pop() ?? (await Site.install());
    const steps = planSequence(seed).map((step, at) => {
      const name = `seed ${seed}, step ${at + 1}`;
      return { name, run: () => runAndReport(site, step, name) };
    });
    try {
      await runSteps(steps, STEP_TIMEOUT_MS, annotate);
    } catch (error) {
      await site.deployment.close();
      throw error;
    }
    idle.push(site);
  });
});
