/**
 * The cells of a record, and what makes two records the same one.
 *
 * Programs that save a table again change its separators, quotes, spaces and the last zeros of numbers. None of that
 * makes another order, so records are compared by `sameAs`, which leaves these differences out. It depends on
 * nothing but the record itself: whatever else changes in a file, a record stays the same one.
 */

export type Separator = '\t' | ';' | ',';

const SEPARATORS: readonly Separator[] = ['\t', ';', ','];

const QUOTED = /"[^"]*(?:""[^"]*)*"/g;
const cellIn = Object.fromEntries(
  SEPARATORS.map((separator) => [
    separator,
    new RegExp(`${separator}( *"[^"]*(?:""[^"]*)*" *(?=${separator}|$)|[^${separator}]*)`, 'g'),
  ]),
) as Record<Separator, RegExp>;

/** How often the separator divides most of the rows, and which part of the rows that is. */
function fitOf(separator: Separator, rows: readonly string[]) {
  const times = new Map<number, number>();
  for (const row of rows) {
    const cells = row.split(separator).length;
    if (cells > 1) times.set(cells, (times.get(cells) ?? 0) + 1);
  }
  const [cells = 1, count = 0] = [...times].sort(([, a], [, b]) => b - a)[0] ?? [];
  return { separator, cells, count };
}

/** A comma between digits may belong to an amount, where semicolons stand between the cells. */
const hasOtherCommas = (rows: readonly string[]): boolean =>
  rows.some((row) => /(?<!\d),|,(?!\d)/.test(row));

/** What stands between the cells of these rows; null: nothing, or they are no table. */
export function separatorIn(rows: readonly string[]): Separator | null {
  const bare = rows.filter((row) => row.trim() !== '').map((row) => row.replace(QUOTED, '""'));
  const fits = SEPARATORS.map((separator) => fitOf(separator, bare)).filter(
    ({ count }) => count > 0,
  );
  const most = Math.max(...fits.map(({ count }) => count));
  const [first, second] = fits.filter(({ count }) => count === most);
  if (first?.separator !== ';' || second === undefined) return first?.separator ?? null;
  return second.cells > first.cells && hasOtherCommas(bare) ? ',' : ';';
}

/** Without quotes and outer spaces. */
export function cellsOf(record: string, separator: Separator | null): string[] {
  const cells =
    separator === null
      ? [record]
      : [...`${separator}${record}`.matchAll(cellIn[separator])].map(([, cell]) => cell!);
  return cells.map((cell) => {
    const text = cell.trim();
    return text.length > 1 && text.startsWith('"') && text.endsWith('"')
      ? text.slice(1, -1).replaceAll('""', '"').trim()
      : text;
  });
}

const INVISIBLE = /[\u00ad\u200b-\u200f\u2060-\u2064\ufeff]/g;
/** More digits would be lost. */
const EXPONENT = /^[+-]?\d(?:[.,]\d{1,14})?[eE][+-]?\d{1,2}$/;

/** 01067 and +49301234. Fewer digits may stand behind a decimal comma, where 12,05 is not 12,5. */
const WITH_LEADING_SIGNS = /^(?:\+\d{5,15}|0\d{4,14})$/;

/** 1,300.00, 1.300,00 and 1 300,00. Without decimals, the mark may be a decimal one itself. */
const GROUPED = /^[+-]?\d{1,3}(?:(?:,\d{3})+\.|(?:\.\d{3})+,|(?: \d{3})+[.,])\d+$/;

/** 12.50 and 1.25E+01 are 12.5. Three digits may be thousands, so 1.000 is not 1. */
function plainNumber(text: string): string {
  if (GROUPED.test(text)) return plainNumber(text.replace(/[ .,](?=.*[.,])/g, ''));
  if (EXPONENT.test(text)) {
    const number = String(Number(text.replace(',', '.')));
    return text.includes(',') ? number.replace('.', ',') : number;
  }
  if (WITH_LEADING_SIGNS.test(text)) return String(Number(text));
  return /^[+-]?\d+[.,](?!\d{3}$)\d+$/.test(text) ? text.replace(/[.,]?0+$/, '') : text;
}

const DATE = /^(\d{1,4})([./-])(\d\d?)\2(\d{1,4})(?: (\d\d?)(:\d\d)(?::00|(:\d\d))?)?$/;

/**
 * 2026-12-03, which is 12/3/2026 once Excel has saved it in the US, 03.12.2026 in Germany and 2026/12/3 in Japan. Of
 * 09:30:00 behind it, Excel keeps 9:30.
 */
function plainDate(text: string): string {
  const [, first = '', mark, second = '', third = '', hour, minute, seconds = ''] =
    DATE.exec(text) ?? [];
  const isYearFirst = first.length === 4;
  if (isYearFirst ? third.length > 2 : third.length < 4 || first.length > 2) return text;
  const isDayFirst = mark !== '/' || Number(first) > 12;
  const parts = isYearFirst
    ? [first, second, third]
    : [third, ...(isDayFirst ? [second, first] : [first, second])];
  const time = hour === undefined ? '' : ` ${Number(hour)}${minute}${seconds}`;
  return `${parts.map((part) => part.padStart(2, '0')).join('-')}${time}`;
}

export const SLASHED_DATE = /(?<![\d/])(\d\d?)\/(\d\d?)\/(\d{4})(?![\d/])/g;

/** With points between the parts of its dates, so that `sameAs` takes the day first. */
export const withDayFirst = (record: Uint8Array): Buffer =>
  Buffer.from(Buffer.from(record).toString('utf8').replace(SLASHED_DATE, '$1.$2.$3'));

/** Wide letters, digits and signs, as input methods of East Asia write them. */
const WIDE = /[\uff01-\uff5e]/g;
const narrow = (sign: string): string => String.fromCharCode(sign.charCodeAt(0) - 0xfee0);

/** What people see of a text. */
const seen = (text: string): string =>
  text.normalize('NFC').replace(INVISIBLE, '').replace(WIDE, narrow).replace(/\s+/g, ' ').trim();

/** Excel writes TRUE for true. */
function plain(text: string): string {
  const value = seen(text).replace(/^\u2212(?=\d)/, '-');
  return /^(?:true|false)$/i.test(value) ? value.toLowerCase() : plainNumber(plainDate(value));
}

const JSON_TOKENS = /"(?:[^"\\]|\\.)*"|[[\]{}:,]|[^\s"[\]{}:,]+/g;
/** A deeper value is compared as it stands. */
const DEPTH_MAX = 100;

/** One value of JSON from its tokens. Programs change the order of properties, and put numbers in quotes. */
class JsonValue {
  readonly #tokens: readonly string[];
  #at = 0;

  constructor(tokens: readonly string[]) {
    this.#tokens = tokens;
  }

  /** Null: the tokens are no value. */
  read(depth = 0): string | null {
    const token = this.#tokens[this.#at++];
    if (token === undefined || depth > DEPTH_MAX) return null;
    if (token !== '{' && token !== '[') return /^[\]}:,]$/.test(token) ? null : plainToken(token);
    const end = token === '{' ? '}' : ']';
    const items: string[] = [];
    while (this.#tokens[this.#at] !== end) {
      const item = this.read(depth + 1);
      if (item === null) return null;
      if (this.#tokens[this.#at] === ':') {
        this.#at++;
        const value = this.read(depth + 1);
        if (value === null) return null;
        items.push(`${item}\u001e${value}`);
      } else items.push(item);
      if (this.#tokens[this.#at] === ',') this.#at++;
    }
    this.#at++;
    if (token === '{') items.sort();
    return `${token}${items.join('\u001f')}${end}`;
  }

  get isRead(): boolean {
    return this.#at === this.#tokens.length;
  }
}

/** Programs write the same character as itself or with a backslash. */
function plainToken(token: string): string {
  if (!token.startsWith('"')) return plain(token);
  const inner = token.slice(1, -1);
  if (/^[+-]?\d/.test(inner) && !token.includes('\\')) return plain(inner);
  try {
    return JSON.stringify(seen(JSON.parse(token)));
  } catch {
    return token;
  }
}

const isJson = (text: string): boolean => /^\s*[[{]/.test(text);

const WHOLE_AMOUNT = /^"?[+-]?\d+([.,])(?!0{3}"?$)0+"?$/;

/**
 * The decimal marks of whole amounts, such as the comma of 1300,00. `sameAs` leaves them out, because programs save such an
 * amount as 1300. But none exchanges the marks, so 1300.00 is another record.
 */
export function marksOf(record: Uint8Array): string {
  const text = Buffer.from(record).toString('utf8');
  if (!/[.,]0/.test(text)) return '';
  const values = isJson(text)
    ? (text.match(JSON_TOKENS) ?? [])
    : cellsOf(text, separatorIn([text]));
  const marks = new Set(values.map((value) => WHOLE_AMOUNT.exec(value)?.[1] ?? ''));
  return [...marks].sort().join('');
}

/** Whether two records that are the same by `sameAs` have different marks. */
export const haveOtherMarks = (marks: string, others: string): boolean =>
  marks.length === 1 && others.length === 1 && marks !== others;

/** The same text for each way to write the same record. */
export function sameAs(record: Uint8Array): string {
  const text = Buffer.from(record).toString('utf8');
  if (isJson(text)) {
    const value = new JsonValue(text.match(JSON_TOKENS) ?? []);
    const same = value.read();
    if (same !== null && value.isRead) return same;
  }
  const cells = cellsOf(text, separatorIn([text])).map(plain);
  // Spreadsheets fill up short rows.
  while (cells.at(-1) === '') cells.pop();
  return cells.join('\u001f');
}
