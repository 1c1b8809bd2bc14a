/**
 * Decides when the next test file may start. Many long tests mostly wait for other processes, while
 * others occupy several cores, so any fixed number of workers either wastes or overloads the machine.
 */
import { availableParallelism, cpus } from 'node:os';

/**
 * This many files always run. Clusters, monitors and writers use CPU time for as long as they exist, so
 * adding a file to a saturated machine leaves less time for progress.
 */
export const FILES_MIN = 2;
/**
 * Files that wait can all become busy at the same moment and stay busy for minutes. A moment of idle
 * time therefore justifies at most one file more than the machine has cores.
 */
export const FILES_MAX = Math.min(availableParallelism() + 1, 5);

const SAMPLE_MS = 2_000;
const SPARE_CORES_MIN = 0.5;

/** Processes with a low priority, such as the simulator's campaigns, only use spare time. */
const readSpareMs = () => cpus().reduce((sum, { times }) => sum + times.idle + times.nice, 0);

/** Admits files in their order: up to `FILES_MIN` immediately, and more only while the CPU is idle. */
export class Admission {
  #running = new Set();
  #waiting = [];

  constructor() {
    let [sampledAtMs, spareMs] = [performance.now(), readSpareMs()];
    setInterval(() => {
      const spareCores = (readSpareMs() - spareMs) / (performance.now() - sampledAtMs);
      [sampledAtMs, spareMs] = [performance.now(), readSpareMs()];
      // One file per sample, so that the next sample includes its load.
      if (spareCores >= SPARE_CORES_MIN) this.#admitNext();
    }, SAMPLE_MS).unref();
  }

  /** Resolves when the file may start. */
  enter(file) {
    return new Promise((admit) => {
      this.#waiting.push({ file, admit });
      this.#admitUpToMinimum();
    });
  }

  leave(file) {
    this.#running.delete(file);
    this.#admitUpToMinimum();
  }

  #admitUpToMinimum() {
    if (this.#running.size < FILES_MIN) this.#admitNext();
  }

  #admitNext() {
    const next = this.#waiting.shift();
    if (next === undefined) return;
    this.#running.add(next.file);
    next.admit();
  }
}
