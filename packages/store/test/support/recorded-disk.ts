/**
 * Reconstructs from a trace of system calls what a data directory could hold after a power cut.
 *
 * Time is the line number in the trace. A change is durable once a sync that began after it has
 * ended, or once a write with O_DSYNC has ended. Until then, any of its sectors may be missing. A
 * created or deleted file is durable once its directory is synced.
 */
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

export const STRACE_OPTIONS = [
  ...['-f', '--seccomp-bpf', '-qq', '-y', '-xx', '-s', '16777216', '-e', 'signal=none', '-e'],
  'trace=openat,?unlink,unlinkat,lseek,write,writev,pwrite64,pwritev,ftruncate,fsync,fdatasync',
];

const RECORDED_NAMES = ['data.mdb', 'data.wal'];
const PAGE_BYTES = 4_096;
const NEVER = Number.POSITIVE_INFINITY;

interface Interval {
  readonly startedAt: number;
  readonly endedAt: number;
}

interface Change extends Interval {
  durableAt: number;
}

/** A write without bytes extends the file to its offset. */
type Write = Change & { readonly offset: number; readonly bytes: Buffer };
/** Null deletes the name. */
type Link = Change & { readonly name: string; readonly file: Write[] | null };

const unescapeBytes = (text = ''): Buffer => Buffer.from(text.replaceAll('\\x', ''), 'hex');

/** Joins the halves of calls that other threads interrupted, and drops calls that did not succeed. */
function* callsIn(
  lines: readonly string[],
  firstAt: number,
): Generator<Interval & { readonly text: string }> {
  const begun = new Map<string, { startedAt: number; text: string }>();
  for (const [index, line] of lines.entries()) {
    const endedAt = firstAt + index;
    const [, thread = '', resumed, rest = ''] =
      /^(\d+) +(<\.\.\. \w+ resumed>)?(.*)/.exec(line) ?? [];
    const start = resumed ? begun.get(thread)! : { startedAt: endedAt, text: '' };
    if (rest.endsWith(' <unfinished ...>'))
      begun.set(thread, { ...start, text: rest.slice(0, rest.lastIndexOf(' <')) });
    else if (/\) += \d/.test(rest))
      yield { startedAt: start.startedAt, endedAt, text: start.text + rest };
  }
}

export class RecordedDisk {
  /** The lines that the process printed. */
  readonly output: { readonly at: number; readonly line: string }[] = [];
  /** The last moments before something became durable, by the name of its file or `directory`. */
  readonly syncs: { readonly at: number; readonly name: string }[] = [];
  readonly #links: Link[] = [];
  readonly #descriptors = new Map<string, { isSynced: boolean; offset: number }>();
  readonly #directory: string;
  #image = Buffer.alloc(0);
  #nextAt = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Call this when a process has ended, and before anything else changes the directory. */
  addRun(trace: string): void {
    const lines = trace.split('\n');
    for (const { text, ...interval } of callsIn(lines, this.#nextAt)) this.#record(text, interval);
    const endAt = this.#nextAt + lines.length;
    for (const name of RECORDED_NAMES) this.#recordInterruptedWrites(name, endAt);
    this.#nextAt = endAt + 1;
  }

  /**
   * If a kill interrupts a write, the trace has no result for it. Only the file shows whether it took
   * effect, and the next process builds on the file.
   */
  #recordInterruptedWrites(name: string, at: number): void {
    const file = this.#fileNamed(name);
    if (!file) return;
    const [actual, traced] = [readFileSync(join(this.#directory, name)), this.#imageOf(file)];
    for (let offset = 0; offset < actual.length; offset += PAGE_BYTES) {
      const bytes = actual.subarray(offset, offset + PAGE_BYTES);
      if (bytes.equals(traced.subarray(offset, offset + PAGE_BYTES))) continue;
      file.push({ startedAt: at, endedAt: at, durableAt: NEVER, offset, bytes });
    }
  }

  #fileNamed(name: string): Write[] | null | undefined {
    return this.#links.findLast((link) => link.name === name)?.file;
  }

  #record(text: string, interval: Interval): void {
    const directory = this.#directory;
    const [, call = '', descriptor = '', annotation] = /^(\w+)\((?:(\d+)<([^>]*)>)?/.exec(text)!;
    const strings = text
      .split('"')
      .filter((_, at) => at % 2 === 1)
      .map((each) => unescapeBytes(each));
    const path = `${annotation === undefined ? strings[0] : unescapeBytes(annotation)}`;
    const [, last, result = ''] = /(\d*) ?\) += (\d+)/.exec(text.slice(text.lastIndexOf('"') + 1))!;
    const [name, change] = [basename(path), { ...interval, durableAt: NEVER }];
    if (descriptor === '1')
      this.output.push({ at: interval.startedAt, line: `${strings[0]}`.trim() });
    if (path === directory && call === 'fsync') this.#sync('directory', this.#links, interval);
    if (dirname(path) !== directory || !RECORDED_NAMES.includes(name)) return;
    const file = this.#fileNamed(name);
    if (call === 'openat') {
      if (!file) this.#links.push({ ...change, name, file: [] });
      this.#descriptors.set(result, { isSynced: text.includes('O_DSYNC'), offset: 0 });
    } else if (call.startsWith('unlink')) this.#links.push({ ...change, name, file: null });
    else if (call.endsWith('sync')) this.#sync(name, file!, interval);
    else if (call === 'ftruncate')
      file!.push({ ...change, offset: Number(last), bytes: Buffer.alloc(0) });
    else if (call === 'lseek') this.#descriptors.get(descriptor)!.offset = Number(result);
    else {
      const opened = this.#descriptors.get(descriptor)!;
      const bytes = Buffer.concat(strings, Number(result));
      const isPositioned = call.startsWith('pwrite');
      const durableAt = opened.isSynced ? interval.endedAt : NEVER;
      file!.push({
        ...interval,
        durableAt,
        offset: isPositioned ? Number(last) : opened.offset,
        bytes,
      });
      if (!isPositioned) opened.offset += bytes.length;
      if (opened.isSynced) this.syncs.push({ at: durableAt, name });
    }
  }

  #sync(name: string, changes: readonly Change[], { startedAt, endedAt }: Interval): void {
    this.syncs.push({ at: endedAt, name });
    for (const change of changes) {
      if (change.endedAt < startedAt) change.durableAt = Math.min(change.durableAt, endedAt);
    }
  }

  /** Writes the files as they are if the power fails just before the call that ends at `at`. */
  restore(directory: string, at: number, sectorBytes: number, survives: () => boolean): void {
    const files = new Map<string, Write[] | null>();
    for (const { name, file, startedAt, durableAt } of this.#links) {
      if (startedAt <= at && (durableAt < at || survives())) files.set(name, file);
    }
    for (const [name, file] of files) {
      if (file === null) continue;
      const parts = file.flatMap((write) => {
        if (write.startedAt > at) return [];
        return write.durableAt < at ? [write] : sectorsOf(write, sectorBytes).filter(survives);
      });
      writeFileSync(join(directory, name), this.#imageOf(parts));
      truncateSync(join(directory, name), endOf(parts));
    }
  }

  /** The result is valid until the next call, and omits a hole at the end of the file. */
  #imageOf(writes: readonly Write[]): Buffer {
    const filled = writes.filter(({ bytes }) => bytes.length > 0);
    if (this.#image.length < endOf(filled)) this.#image = Buffer.alloc(endOf(filled));
    const image = this.#image.subarray(0, endOf(filled)).fill(0);
    for (const { offset, bytes } of filled) image.set(bytes, offset);
    return image;
  }
}

const endOf = (writes: readonly Write[]): number =>
  writes.reduce((end, { offset, bytes }) => Math.max(end, offset + bytes.length), 0);

function sectorsOf(write: Write, sectorBytes: number): Write[] {
  const sectors: Write[] = [];
  let start = 0;
  do {
    const end = start + sectorBytes - ((write.offset + start) % sectorBytes);
    sectors.push({
      ...write,
      offset: write.offset + start,
      bytes: write.bytes.subarray(start, end),
    });
    start = end;
  } while (start < write.bytes.length);
  return sectors;
}
