/**
 * Runs many seeds on all cores, and reports progress, failures and a summary.
 *
 * On SIGINT or SIGTERM, it finishes the running seeds and prints how to resume. With a totals file,
 * running the same command again resumes automatically.
 */
import { appendFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { stderr } from 'node:process';
import { InOrder } from './in-order.ts';
import { type SimulationOptions, UsageError } from './options.ts';
import { describeFailure, noTotals, Summary, type Totals } from './summary.ts';
import type { Outcome, SeedJob } from './worker.ts';
import { runInPool } from './worker-pool.ts';

/** How often the totals are saved, and how often progress is printed without a terminal. */
const EVERY_MS = 30_000;

type Say = (line: string) => void;

export async function runCampaign(options: SimulationOptions, say: Say): Promise<number> {
  const campaign = new Campaign(options, say);
  await campaign.run();
  return campaign.report();
}

class Campaign {
  readonly #options: SimulationOptions;
  readonly #say: Say;
  readonly #summary: Summary;
  /** Results are counted in seed order, regardless of which finishes first. */
  readonly #ended: InOrder<Outcome | 'died'>;
  readonly #until: number;
  readonly #startedAtMs = Date.now();
  readonly #seedsBefore: number;
  #isEnding = false;
  #reportedAtMs = Date.now();

  constructor(options: SimulationOptions, say: Say) {
    this.#options = options;
    this.#say = say;
    const totals = loadTotals(options);
    this.#summary = new Summary(totals);
    this.#seedsBefore = totals.seeds;
    this.#until = options.from + options.seeds;
    this.#ended = new InOrder(this.#next, (seed, outcome) => this.#count(seed, outcome));
  }

  async run(): Promise<void> {
    const end = () => {
      this.#isEnding = true;
    };
    process.on('SIGINT', end).on('SIGTERM', end);
    const { workers, seeds, hashes } = this.#options;
    // If the file is not writable, fail now instead of hours later.
    this.#saveTotals();
    if (hashes !== null) writeFileSync(hashes, '');
    const jobs = this.#jobs();
    const done = (job: SeedJob, outcome: Outcome | 'died') => this.#done(job, outcome);
    await runInPool({ workers: workers ?? Math.min(availableParallelism(), seeds), jobs, done });
    process.off('SIGINT', end).off('SIGTERM', end);
    if (stderr.isTTY) stderr.write('\r\x1b[K');
    this.#saveTotals();
  }

  get #next(): number {
    const { from, seeds } = this.#summary.totals;
    return from + seeds;
  }

  *#jobs(): Generator<SeedJob> {
    const { profile, safetyMs } = this.#options;
    for (let seed = this.#next; seed < this.#until && !this.#isEnding; seed++) {
      yield { seed, profile, safetyMs };
    }
  }

  #done(job: SeedJob, outcome: Outcome | 'died'): void {
    if (outcome === 'died') stderr.write(`the process that ran seed ${job.seed} died\n`);
    else if (outcome.result.failure !== null) this.#reportFailure(outcome);
    this.#ended.add(job.seed, outcome);
    this.#showProgress();
  }

  #count(seed: number, outcome: Outcome | 'died'): void {
    if (outcome === 'died') this.#summary.addDeath(seed);
    else this.#summary.add(outcome);
    const { hashes, profile, safetyMs } = this.#options;
    if (hashes === null) return;
    const hash = outcome === 'died' ? outcome : outcome.result.hash;
    appendFileSync(hashes, `${profile}, ${safetyMs / 1_000} s, seed ${seed}: ${hash}\n`);
  }

  #reportFailure({ result }: Outcome): void {
    const { json } = this.#options;
    this.#say(json ? JSON.stringify({ type: 'failure', ...result }) : describeFailure(result));
  }

  #showProgress(): void {
    if (stderr.isTTY) stderr.write(`\r\x1b[K${this.#progress}`);
    if (Date.now() - this.#reportedAtMs < EVERY_MS) return;
    this.#reportedAtMs = Date.now();
    if (!stderr.isTTY) stderr.write(`${this.#progress}\n`);
    this.#saveTotals();
  }

  get #progress(): string {
    const { seeds, failures } = this.#summary.totals;
    const counts = `${seeds} of ${this.#options.seeds} seeds, ${failures.length} failed`;
    if (seeds === this.#seedsBefore) return counts;
    const perSeedMs = (Date.now() - this.#startedAtMs) / (seeds - this.#seedsBefore);
    const minutes = Math.ceil((perSeedMs * (this.#until - this.#next)) / 60_000);
    return `${counts}, ${minutes} min to go`;
  }

  #saveTotals(): void {
    const { out } = this.#options;
    if (out === null) return;
    writeFileSync(`${out}.new`, `${JSON.stringify(this.#summary.json, null, 2)}\n`);
    renameSync(`${out}.new`, out);
  }

  report(): number {
    const { json } = this.#options;
    const summary = this.#summary;
    this.#say(json ? JSON.stringify({ type: 'summary', ...summary.json }) : summary.text);
    const left = this.#until - this.#next;
    if (left > 0) stderr.write(`To resume: npm run sim -- --from ${this.#next} --seeds ${left}\n`);
    return summary.hasFailed || left > 0 ? 1 : 0;
  }
}

/** Loads the totals to resume from. Rejects a file for another profile, duration or first seed. */
function loadTotals({ out, profile, safetyMs, from }: SimulationOptions): Totals {
  if (out === null || !existsSync(out)) return noTotals(profile, safetyMs, from);
  const totals = JSON.parse(readFileSync(out, 'utf8')) as Totals;
  const isSame = totals.profile === profile && totals.safetyMs === safetyMs && totals.from === from;
  if (!isSame)
    throw new UsageError(`${out} holds the totals of a different campaign. Choose another file.`);
  return totals;
}
