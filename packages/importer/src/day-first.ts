/**
 * Finds the records of a file that were ordered before a spreadsheet wrote their dates with the day first.
 *
 * 03/11/2026 is in March in the US, and in November in Britain, France and Brazil. The id of a record may depend on
 * nothing but the record, so it takes the month first. The channel is asked for the other reading, too, because Excel
 * turns 2026-11-03 into such a date without being told to.
 */
import type { ChannelClient } from '@cairn/client';
import type { Line } from '@cairn/toolkit';
import { SLASHED_DATE, withDayFirst } from './cells.ts';
import { knownOf } from './earlier-imports.ts';
import { ContentIds, type ImportIds } from './import-ids.ts';
import { OrderedRecords } from './ordered-records.ts';
import type { Rows, Texts } from './records.ts';

const MONTHS = 12;

/** What the dates of a text begin with, as a day above 12 shows; null: it has no date with slashes. */
async function firstOfDatesIn(texts: Texts): Promise<'day' | 'month' | 'either' | null> {
  let found: 'either' | null = null;
  for await (const text of texts) {
    for (const [, first, second] of text.toString('latin1').matchAll(SLASHED_DATE)) {
      if (Number(first) > MONTHS) return 'day';
      if (Number(second) > MONTHS) return 'month';
      found = 'either';
    }
  }
  return found;
}

const dayFirst = ({ number, bytes }: Line): Line => ({ number, bytes: withDayFirst(bytes) });

/** The ids under which the channel has records of the text, if their dates begin with the day. */
export async function dayFirstIdsIn(
  channel: ChannelClient,
  { texts, records }: { readonly texts: () => Texts; readonly records: () => Rows },
  options: { readonly signal: AbortSignal },
): Promise<Set<string>> {
  const found = new Set<string>();
  const first = await firstOfDatesIn(texts());
  if (first === null || first === 'month') return found;
  const [usual, others] = [new ContentIds(), new ContentIds()];
  async function* questions() {
    for await (const record of records()) {
      const id = others.idOf(dayFirst(record));
      if (id !== usual.idOf(record)) yield { id };
    }
  }
  const ordered = new OrderedRecords(channel, options);
  for await (const { id } of knownOf(channel, questions(), options)) {
    const known = await ordered.find(id);
    // A record that was ordered with slashes has the id of its own spelling, so it is one of another day.
    if (known !== null && withDayFirst(known.payload).equals(known.payload)) found.add(id);
  }
  // Where the month may come first, an id belongs to the record that has it in that reading.
  return first === 'day' ? found : new Set([...found].filter((id) => !usual.has(id)));
}

/** Records that were found keep their ids. A record whose usual id is one of these takes its other id. */
export class DayFirstIds implements ImportIds {
  readonly #usual: ImportIds;
  readonly #others = new ContentIds();
  readonly #found: ReadonlySet<string>;

  constructor(usual: ImportIds, found: ReadonlySet<string>) {
    this.#usual = usual;
    this.#found = found;
  }

  idOf(record: Line): string {
    const usual = this.#usual.idOf(record);
    const other = this.#others.idOf(dayFirst(record));
    return this.#found.has(other) || this.#found.has(usual) ? other : usual;
  }
}
