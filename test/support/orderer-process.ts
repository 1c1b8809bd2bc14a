/** Starts, probes and stops the successive processes of one orderer, in tests and benchmarks. */
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type GuardedProcess, startGuarded } from './guarded-process.ts';
import { parseMetrics, type Samples } from './metrics.ts';

export interface OrdererPlace {
  readonly name: string;
  /** The URLs of its two listeners. */
  readonly http: string;
  readonly operations: string;
  /** The paths of its data directory, configuration and log. */
  readonly data: string;
  readonly config: string;
  readonly log: string;
}

export class OrdererProcess {
  readonly place: OrdererPlace;
  /** The latest process, which may have exited. */
  current: GuardedProcess | null = null;

  constructor(place: OrdererPlace) {
    this.place = place;
  }

  /** Runs `cairn orderer` without waiting for it. `program` is the CLI, after any Node.js options. */
  launch(program: readonly string[], environment = process.env): Promise<GuardedProcess> {
    return this.launchNode([...program, 'orderer', '--config', this.place.config], environment);
  }

  protected async launchNode(parameters: readonly string[], environment = process.env) {
    const command = { command: process.execPath, parameters, environment };
    this.current = await startGuarded({ ...command, outputFile: this.place.log });
    return this.current;
  }

  async kill(): Promise<void> {
    await this.current?.kill();
  }

  async metrics(signal: AbortSignal | null = null): Promise<Samples> {
    const response = await fetch(`${this.place.operations}/metrics`, { signal });
    return parseMetrics(await response.text());
  }

  /** Returns the output of all the orderer's processes so far, in order. */
  logLines(): string[] {
    return existsSync(this.place.log) ? readFileSync(this.place.log, 'utf8').split('\n') : [];
  }

  /** Polls until `isDone` returns true. Throws with the end of the log if the orderer exits. */
  async waitFor(
    goal: string,
    isDone: () => Promise<boolean>,
    pollMs: number,
    timeoutMs = 3_600_000,
  ): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs;
    while (!(await isDone().catch(() => false))) {
      if (!this.current?.isRunning() || performance.now() > deadlineMs) {
        const log = this.logLines().slice(-20).join('\n');
        throw new Error(`${this.place.name} exited or timed out before ${goal}:\n${log}`);
      }
      await sleep(pollMs);
    }
  }
}
