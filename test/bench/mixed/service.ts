/** A server process that can restart with another release, and must never exit by itself. */
import type { GuardedProcess } from '../../support/guarded-process.ts';
import { waitUntil } from './wait.ts';

export interface ServiceDefinition {
  readonly name: string;
  launch(checkout: string): Promise<GuardedProcess>;
  /** A rejection means that the process is not ready yet. */
  isReady(process: GuardedProcess): Promise<boolean>;
}

export class Service {
  readonly name: string;
  readonly #definition: ServiceDefinition;
  readonly #onCrash: (error: Error) => void;
  #process: GuardedProcess | null = null;

  constructor(definition: ServiceDefinition, onCrash: (error: Error) => void) {
    this.name = definition.name;
    this.#definition = definition;
    this.#onCrash = onCrash;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  async launch(checkout: string): Promise<void> {
    const started = await this.#definition.launch(checkout);
    this.#process = started;
    void started.ended.then((exitCode) => {
      if (this.#process !== started) return;
      this.#onCrash(new Error(`${this.name} exited unexpectedly with code ${exitCode}.`));
    });
  }

  waitUntilReady(): Promise<void> {
    const isReady = () => this.#definition.isReady(this.#process!).catch(() => false);
    return waitUntil(`${this.name} is ready`, isReady);
  }

  async start(checkout: string): Promise<void> {
    await this.launch(checkout);
    await this.waitUntilReady();
  }

  /** Throws unless the process shuts down cleanly. */
  async stop(): Promise<void> {
    const stopping = this.#process!;
    this.#process = null;
    stopping.signal('SIGTERM');
    await waitUntil(`${this.name} has stopped`, async () => !stopping.isRunning());
    const exitCode = await stopping.ended;
    if (exitCode !== 0) throw new Error(`${this.name} exited with code ${exitCode} after SIGTERM.`);
  }

  async kill(): Promise<void> {
    const killed = this.#process;
    this.#process = null;
    await killed?.kill();
  }
}
