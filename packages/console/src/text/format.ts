/** Formats numbers, times and bytes for display. */
import { readableText, toHex } from '@cairn/ledger';

const numberFormat = new Intl.NumberFormat('en');

export const numberText = (value: number): string => numberFormat.format(value);

export function bytesText(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`;
  const kib = bytes / 1024;
  return kib < 1024 ? `${kib.toFixed(kib < 10 ? 1 : 0)} KiB` : `${(kib / 1024).toFixed(1)} MiB`;
}

/** Natural sort order: orderer2 comes before orderer10. */
export const byName = new Intl.Collator('en', { numeric: true }).compare;

export const countText = (count: number, noun: string): string =>
  `${numberText(count)} ${noun}${count === 1 ? '' : 's'}`;

export function agoText(ageMs: number): string {
  const seconds = Math.max(0, Math.round(ageMs / 1000));
  if (seconds < 60) return `${seconds} s ago`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ago`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ago`;
  return `${Math.floor(seconds / 86_400)} days ago`;
}

const offsetMinutesAt = (atMs: number): number => -new Date(atMs).getTimezoneOffset();

/** Returns the date and time without a zone, as in `2026-03-01T14:30:00`. */
export const localIsoText = (atMs: number, offsetMinutes = offsetMinutesAt(atMs)): string =>
  new Date(atMs + offsetMinutes * 60_000).toJSON()?.slice(0, -5) ?? 'out of range';

/** Returns an offset such as `UTC-05:00`, because abbreviations such as CST are ambiguous. */
export function zoneText(atMs: number, offsetMinutes = offsetMinutesAt(atMs)): string {
  const offset = localIsoText(0, Math.abs(offsetMinutes)).slice(11, 16);
  return offsetMinutes === 0 ? 'UTC' : `UTC${offsetMinutes < 0 ? '-' : '+'}${offset}`;
}

/** Formats a time with its zone, which defaults to that of the browser. */
export const timeText = (atMs: number, offsetMinutes?: number): string =>
  `${localIsoText(atMs, offsetMinutes).replace('T', ' ')} ${zoneText(atMs, offsetMinutes)}`;

export const shortHash = (hash: string): string => hash.slice(0, 8);

const listFormat = new Intl.ListFormat('en-GB');

/** `a`, `a and b`, `a, b and c`. */
export const namesText = (names: readonly string[]): string => listFormat.format(names);

export interface PayloadText {
  readonly form: 'JSON' | 'text' | 'hex';
  readonly text: string;
}

/** Returns the available renderings, most readable first. Hex is always included. */
export function payloadTexts(payload: Uint8Array): readonly PayloadText[] {
  const hex: PayloadText = { form: 'hex', text: toHex(payload).replaceAll(/(.{2})/g, '$1 ') };
  const text = readableText(payload);
  if (text === null) return [hex];
  const plain: PayloadText = { form: 'text', text };
  return isJson(text) ? [{ form: 'JSON', text: indented(text) }, plain, hex] : [plain, hex];
}

export function isJson(text: string): boolean {
  if (!/^\s*[[{]/.test(text)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Splits valid JSON into tokens. An empty object or array is one token. */
export const jsonTokensOf = (json: string): readonly string[] =>
  json.match(/"(?:[^"\\]|\\.)*"|[[{]\s*[\]}]|[[\]{}:,]|[^\s[\]{}:,"]+/g) ?? [];

/**
 * Indents JSON without otherwise changing it. Parsing would round large numbers and drop duplicate
 * keys.
 */
function indented(json: string): string {
  let depth = 0;
  const breakLine = (): string => `\n${'  '.repeat(depth)}`;
  return jsonTokensOf(json)
    .map((token) => {
      if (token === '{' || token === '[') {
        depth += 1;
        return token + breakLine();
      }
      if (token === '}' || token === ']') {
        depth -= 1;
        return breakLine() + token;
      }
      if (token === ',') return token + breakLine();
      return token === ':' ? ': ' : token;
    })
    .join('');
}

/** Formats a JSON value as YAML, for display only. */
export function yamlText(value: unknown, indent = ''): string {
  if (typeof value !== 'object' || value === null) return scalarText(value);
  const isList = Array.isArray(value);
  const entries = Object.entries(value).filter(([, item]) => item !== undefined);
  if (entries.length === 0) return isList ? '[]' : '{}';
  return entries
    .map(([key, item]) => {
      const isNested = typeof item === 'object' && item !== null && Object.keys(item).length > 0;
      const text = yamlText(item, `${indent}  `);
      if (isList) return `${indent}- ${isNested ? text.trimStart() : text}`;
      return `${indent}${key}:${isNested ? `\n${text}` : ` ${text}`}`;
    })
    .join('\n');
}

const scalarText = (value: unknown): string =>
  typeof value === 'string' && /^[\w./ -]*[\w./-]$/.test(value) ? value : JSON.stringify(value);
