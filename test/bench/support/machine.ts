/** Describes the machine, so that results can be compared with others. */
import { execFileSync } from 'node:child_process';
import { cpus, loadavg, release, totalmem } from 'node:os';
import { findNatsServer } from '../../support/nats-server.ts';

function outputOf(command: string, parameters: readonly string[]): string {
  try {
    return execFileSync(command, parameters, {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'pipe'],
    });
  } catch {
    return '';
  }
}

function fileSystemOf(folder: string): string {
  return outputOf('stat', ['-f', '-c', '%T', folder]).trim() || 'unknown file system';
}

export function describeMachine(folder: string): string[] {
  const processors = cpus();
  const model = processors[0]?.model.trim() ?? 'unknown processor';
  const gibibytes = (totalmem() / 1024 ** 3).toFixed(0);
  return [
    `${processors.length} x ${model}, ${gibibytes} GiB, ${process.platform} ${release()}`,
    `Node.js ${process.version}, ${outputOf(findNatsServer(), ['--version']).trim()}`,
    `data in ${folder} (${fileSystemOf(folder)})`,
  ];
}

/** Detects `tmpfs` and `ramfs`, on which disk measurements are meaningless. */
export function isMemory(folder: string): boolean {
  return ['tmpfs', 'ramfs'].includes(fileSystemOf(folder));
}

/** Returns the one-minute load average. */
export function loadAverage(): number {
  return loadavg()[0] ?? Number.NaN;
}

/** Flushes the previous round's writes, so that they do not slow down the next round. */
export function settleDisk(): void {
  outputOf('sync', []);
}
