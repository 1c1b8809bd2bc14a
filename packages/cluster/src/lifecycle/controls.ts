/** Implements the console's buttons, which act like `cairn orderer start`, `stop` and `kill`. */
import type { Client } from '@cairn/client';
import type { Load, LocalControls, LocalOrdererProcess, ProcessAction } from '@cairn/gateway';
import { requireClusterFile } from '../directory/cluster-file.ts';
import { ensureControlsKey } from '../directory/keys.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { isPaused, runningProcess } from '../directory/processes.ts';
import { launchOrderer } from './start.ts';
import { stopOrderer } from './stop.ts';

const LOAD_EVERY_MS = 50;
/**
 * The demo load stops after this long without a request from the console, which polls every two
 * seconds.
 */
const UNWATCHED_LOAD_TIMEOUT_MS = 15_000;
const SUBMIT_TIMEOUT_MS = 10_000;

export class ClusterControls implements LocalControls {
  readonly key: string;
  load: Load | null = null;
  readonly #clusterDir: ClusterDirectory;
  readonly #client: Client;
  #sending: NodeJS.Timeout | undefined;
  #polledAtMs = 0;
  #sent = 0;
  /** The number of transactions that are due but not yet sent. May be fractional. */
  #dueCount = 0;

  constructor(clusterDir: ClusterDirectory, client: Client) {
    this.key = ensureControlsKey(clusterDir);
    this.#clusterDir = clusterDir;
    this.#client = client;
  }

  orderers(): readonly LocalOrdererProcess[] {
    this.#polledAtMs = performance.now();
    return requireClusterFile(this.#clusterDir).orderers.map(({ name }) => {
      const process = runningProcess(this.#clusterDir, name);
      if (process === null) return { name, state: 'stopped' };
      return { name, state: isPaused(process) ? 'paused' : 'running' };
    });
  }

  async act(orderer: string, action: ProcessAction): Promise<void> {
    const running = runningProcess(this.#clusterDir, orderer);
    if (running === null) {
      if (action === 'start') await launchOrderer(this.#clusterDir, orderer);
    } else if (action === 'kill' || action === 'stop') {
      await stopOrderer(this.#clusterDir, orderer, action === 'kill');
    } else {
      process.kill(running.pid, action === 'pause' ? 'SIGSTOP' : 'SIGCONT');
    }
  }

  setLoad(load: Load | null): void {
    clearInterval(this.#sending);
    this.load = load;
    if (load !== null) this.#sending = setInterval(() => this.#send(load), LOAD_EVERY_MS);
  }

  #send({ channel, perSecond }: Load): void {
    if (performance.now() - this.#polledAtMs > UNWATCHED_LOAD_TIMEOUT_MS) return this.setLoad(null);
    this.#dueCount += (perSecond * LOAD_EVERY_MS) / 1000;
    for (; this.#dueCount >= 1; this.#dueCount--) {
      const payload = JSON.stringify({ from: 'alice', to: 'bob', amount: ++this.#sent });
      const options = { timeoutMs: SUBMIT_TIMEOUT_MS };
      // Ignore failures: there are no receipts without a leader, and the console is meant to show
      // that.
      this.#client
        .channel(channel)
        .submit(payload, options)
        .catch(() => {});
    }
  }
}
