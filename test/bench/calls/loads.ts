/** The loads of the `calls` benchmark, and their notation, such as `callers=64,channels=32`. */
import { UsageError } from '../options.ts';

const COUNTS = { callers: 0, rate: 0, channels: 1, processes: 1 };
const SWITCHES = { random: false, certified: false, consumer: false };

export interface Load {
  /** Each caller makes its next call when the previous one returns. It is 0 if `rate` is set. */
  readonly callers: number;
  /** Calls per second, at random times and on random channels, however slow the replies are. */
  readonly rate: number;
  readonly channels: number;
  readonly processes: number;
  /** Each call picks a random channel. Otherwise, each caller stays on one channel. */
  readonly random: boolean;
  /** Adds a process that waits for certified receipts on the same channels. */
  readonly certified: boolean;
  /** Adds a process that writes to the first channel, and waits until its consumer has the block. */
  readonly consumer: boolean;
}

export const loadOf = (fields: Partial<Load>): Load => ({ ...COUNTS, ...SWITCHES, ...fields });

export function parseLoad(text: string): Load {
  const fields = text.split(',').map((field) => {
    const [, name = '', count] = /^([a-z]+)(?:=([1-9]\d*))?$/.exec(field) ?? [];
    if (Object.hasOwn(count === undefined ? SWITCHES : COUNTS, name)) {
      return [name, count === undefined || Number(count)];
    }
    const known = [...Object.keys(COUNTS).map((each) => `${each}=N`), ...Object.keys(SWITCHES)];
    throw new UsageError(`--loads does not accept "${field}". Choose from ${known.join(', ')}.`);
  });
  const load = loadOf(Object.fromEntries(fields));
  if (load.callers > 0 === load.rate > 0) {
    throw new UsageError(`The load "${text}" needs exactly one of callers=N and rate=N.`);
  }
  if (load.certified && load.consumer) {
    throw new UsageError(`Split "${text}" into one load with certified and one with consumer.`);
  }
  return load;
}

/** Returns the notation that `parseLoad` accepts, without defaults. */
export function formatLoad(load: Load): string {
  return Object.entries(loadOf({}))
    .map(([name, standard]) => ({ name, standard, value: load[name as keyof Load] }))
    .filter(({ standard, value }) => value !== standard)
    .map(({ name, value }) => (value === true ? name : `${name}=${value}`))
    .join();
}
