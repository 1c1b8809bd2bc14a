/**
 * Lets the damaged channels take turns, one batch at a time. The memory for repairs is therefore
 * independent of the number of channels, and a large gap does not delay the other channels.
 */
import type { ChannelRepair } from '../repair/channel-repair.ts';

type Repair = Pick<ChannelRepair, 'isDue' | 'settle' | 'step'>;

/** Looking at a thousand channels is not free, so it is done once a second. */
const SCAN_INTERVAL_TICKS = 10;

export class Repairs {
  readonly #channels: () => readonly { readonly repair: Repair }[];
  /** The first one has its turn. */
  #queue: Repair[] = [];
  #ticks = 0;

  constructor(channels: () => readonly { readonly repair: Repair }[]) {
    this.#channels = channels;
  }

  tick(): void {
    if (++this.#ticks % SCAN_INTERVAL_TICKS !== 0) return;
    const open = this.#channels().map(({ repair }) => repair);
    for (const repair of open) repair.settle();
    const [active] = this.#queue;
    const queued = this.#queue.filter((repair) => open.includes(repair));
    this.#queue = [...new Set([...queued, ...open.filter(({ isDue }) => isDue)])];
    if (this.#queue[0] !== active) this.#next();
  }

  #next(): void {
    const [repair] = this.#queue;
    repair?.step((hasMore) => {
      if (this.#queue[0] !== repair) return;
      this.#queue.shift();
      if (hasMore) this.#queue.push(repair);
      this.#next();
    });
  }
}
