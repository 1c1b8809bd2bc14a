/** Abbreviates payloads for lists and printed reports. A preview marks every omission. */
import { abbreviate, LOOKAHEAD_CHARACTERS, readableText, showSeparators } from '@cairn/ledger';
import { isJson, jsonTokensOf, payloadTexts } from './format.ts';

export interface Preview {
  readonly form: 'text' | 'hex';
  readonly text: string;
  readonly isCut: boolean;
}

export type JsonField = readonly [name: string, value: string];

/** A live list is rebuilt twice a second, so larger payloads are not parsed. */
const JSON_BYTES_MAX = 16 * 1024;
const FIELD_CHARACTERS_MAX = 64;

/** Returns the start of a payload: as text, or as hex if the payload is binary. */
export function previewOf(payload: Uint8Array, charactersMax: number): Preview {
  let end = 4 * (charactersMax + LOOKAHEAD_CHARACTERS);
  // Do not cut inside a UTF-8 sequence, which would make the text look binary.
  for (let steps = 0; steps < 3 && (payload[end] ?? 0) >> 6 === 0b10; steps++) end--;
  const start = readableText(payload.subarray(0, end));
  if (start !== null) {
    const text = abbreviate(start, charactersMax);
    return { form: 'text', text: showSeparators(text), isCut: text !== start };
  }
  const shown = payload.subarray(0, Math.floor(charactersMax / 3));
  const isCut = shown.length < payload.length;
  return { form: 'hex', text: payloadTexts(shown).at(-1)!.text + (isCut ? '…' : ''), isCut };
}

/**
 * Returns the top-level fields of a JSON object, or none for any other payload. Values are copied
 * from the text, because parsing would round large numbers and drop duplicate names.
 */
export function fieldsOf(payload: Uint8Array): readonly JsonField[] {
  const text = payload.length > JSON_BYTES_MAX ? null : readableText(payload);
  if (text === null || !/^\s*\{/.test(text) || !isJson(text)) return [];
  const members: string[][] = [[]];
  let depth = 0;
  for (const token of jsonTokensOf(text).slice(1, -1)) {
    if (token === '{' || token === '[') depth += 1;
    if (token === '}' || token === ']') depth -= 1;
    if (token === ',' && depth === 0) members.push([]);
    // The space lets a line wrap between nested values instead of inside a number.
    else members.at(-1)!.push(token === ',' ? ', ' : token);
  }
  return members
    .filter((tokens) => tokens.length > 0)
    .map(([name = '', _colon, ...value]) => [fieldText(name), fieldText(value.join(''))]);
}

/** A string keeps its quotes if it could be mistaken for another type, or has escape sequences. */
function fieldText(json: string): string {
  const plain = /^"(?!(?:true|false|null)")(\p{L}[^"\\]*)"$/u.exec(json)?.[1];
  return abbreviate(plain ?? json, FIELD_CHARACTERS_MAX);
}
