/** Samples the memory and CPU time of processes that may restart. */
import { say } from '../bench.ts';
import { cpuSecondsOf } from '../support/cpu-time.ts';
import { format } from '../support/report.ts';
import { ownMemoryMiB } from '../support/resources.ts';
import { spreadOf, sum } from '../support/statistics.ts';

/** Each row is the median of several samples, which hides garbage collections. */
const ROWS = 15;

interface Monitored {
  readonly name: string;
  /** Undefined while the process is stopped. */
  readonly pid: number | undefined;
}

interface Sample {
  readonly atMs: number;
  readonly pid: number;
  readonly memoryMiB: number;
  /** The CPU time since the previous sample. */
  readonly cpuMs: number;
}

interface Series {
  readonly of: Monitored;
  readonly samples: Sample[];
}

export class Usage {
  readonly #series: readonly Series[];
  readonly #cpuSecondsByPid = new Map<number, number>();
  #elapsedMs = 0;

  constructor(processes: readonly Monitored[]) {
    this.#series = processes.map((of) => ({ of, samples: [] }));
    this.sample(0);
  }

  sample(atMs: number): void {
    this.#elapsedMs = atMs;
    for (const { of, samples } of this.#series) {
      const { name, pid } = of;
      if (pid === undefined) continue;
      const memoryMiB = memoryMiBOf(pid);
      const seconds = cpuSecondsOf([{ name, pid }]).get(name)!;
      if (Number.isNaN(memoryMiB + seconds)) continue;
      const cpuMs = 1_000 * (seconds - (this.#cpuSecondsByPid.get(pid) ?? 0));
      samples.push({ atMs, pid, memoryMiB, cpuMs });
      this.#cpuSecondsByPid.set(pid, seconds);
    }
  }

  /** Describes the CPU use during the last `periodMs`, and the current memory. */
  describeLatest(periodMs: number): string {
    const cores = this.#totalCores(Math.max(0, 1 - periodMs / this.#elapsedMs), 1);
    const memory = this.#series.map(
      ({ of, samples }) => `${of.name} ${format(samples.at(-1)?.memoryMiB ?? Number.NaN)}`,
    );
    return `${format(cores, 2)} cores. MiB: ${memory.join(', ')}`;
  }

  report(): void {
    const sayRow = (title: string, total: string, cellOf: (series: Series) => string) => {
      const cells = [...this.#series.map(cellOf), total].map((cell) => cell.padStart(12));
      say(title.padStart(6) + cells.join(''));
    };
    say('\nAnonymous resident memory in MiB, which excludes the mapped data file:');
    sayRow('minute', 'cores', ({ of }) => of.name);
    for (let row = 1; row <= ROWS; row++) {
      const [from, to] = [(row - 1) / ROWS, row / ROWS];
      const minute = format((to * this.#elapsedMs) / 60_000, 1);
      const cores = format(this.#totalCores(from, to), 2);
      sayRow(minute, cores, (series) => format(medianMiB(this.#between(series, from, to))));
    }
    sayRow('growth', '', (series) => {
      const [middle, last] = [this.#between(series, 1 / 3, 2 / 3), this.#between(series, 2 / 3, 1)];
      const hasRestarted = middle[0]?.pid !== last.at(-1)?.pid;
      return hasRestarted ? 'restarted' : format(medianMiB(last) - medianMiB(middle));
    });
    const total = format(this.#totalCores(0, 1), 2);
    sayRow('cores', total, (series) => format(this.#cores(series, 0, 1), 3));
    say('Growth is the median of the last third of the run, less that of the middle third.');
    say('Cores are the mean CPU use, without short-lived commands.');
  }

  /** `from` and `to` are fractions of the time so far. */
  #between({ samples }: Series, from: number, to: number): Sample[] {
    const totalMs = this.#elapsedMs;
    return samples.filter(({ atMs }) => atMs > from * totalMs && atMs <= to * totalMs);
  }

  #cores(series: Series, from: number, to: number): number {
    const cpuMs = sum(this.#between(series, from, to).map((sample) => sample.cpuMs));
    return cpuMs / ((to - from) * this.#elapsedMs);
  }

  #totalCores(from: number, to: number): number {
    return sum(this.#series.map((series) => this.#cores(series, from, to)));
  }
}

const medianMiB = (samples: readonly Sample[]): number =>
  spreadOf(samples.map(({ memoryMiB }) => memoryMiB)).median;

/** Returns NaN if the process has just exited. */
function memoryMiBOf(pid: number): number {
  try {
    return ownMemoryMiB(pid);
  } catch {
    return Number.NaN;
  }
}
