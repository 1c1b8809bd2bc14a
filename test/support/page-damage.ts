/**
 * Seeded damage to one kind of page in an LMDB data file. Damage is plain data that is chosen from
 * a snapshot of the file and applied later, so a failed trial can print and repeat it.
 */
import { closeSync, openSync, writeSync } from 'node:fs';
import { flipBits, type Region, randomBit, readDataFile, regionsOf } from './bit-flips.ts';

export const DAMAGE_TARGETS = [
  'leaf',
  'branch',
  'extent',
  'free list',
  'newer header',
  'older header',
] as const;
export const DAMAGE_KINDS = ['bit flip', 'zeroed page'] as const;
export type DamageTarget = (typeof DAMAGE_TARGETS)[number];
export type DamageKind = (typeof DAMAGE_KINDS)[number];

export interface Damage {
  readonly target: DamageTarget;
  readonly kind: DamageKind;
  /** Describes the damage in a failure message. */
  readonly name: string;
  /** The first byte of the damaged page. */
  readonly pageStart: number;
  readonly pageBytes: number;
  /** The flipped bit, counted from the start of the file, or null if the page is zeroed. */
  readonly bit: number | null;
}

export interface PageMap {
  readonly pageBytes: number;
  /** The levels of the main tree, including the leaves. */
  readonly depth: number;
  /** The regions in use. Filter them to aim at one kind of record, such as "value of B". */
  readonly regions: Readonly<Record<DamageTarget, readonly Region[]>>;
}

/** Returns the levels of the main tree, including the leaves, as the newer header records them. */
export function treeDepthOf(file: Buffer): number {
  const pageBytes = file.readUInt32LE(48);
  const isFirstNewer = file.readBigUInt64LE(152) > file.readBigUInt64LE(pageBytes + 152);
  return file.readUInt16LE((isFirstNewer ? 0 : pageBytes) + 102);
}

/** Groups the regions of an intact file by the kind of page that holds them. */
export function pageMapOf(file: Buffer): PageMap {
  const pageBytes = file.readUInt32LE(48);
  const regions = Object.fromEntries(
    DAMAGE_TARGETS.map((target) => [target, [] as Region[]]),
  ) as Record<DamageTarget, Region[]>;
  const targets = new Map<number, DamageTarget>();
  let previous: DamageTarget = 'leaf';
  // A page's header is listed before its other regions, and an extent's right after its reference.
  for (const region of regionsOf(file)) {
    const page = Math.floor(region.start / pageBytes);
    const target: DamageTarget = targets.get(page) ?? targetOfPage(region.name, previous);
    targets.set(page, target);
    regions[target].push(region);
    previous = target;
  }
  return { pageBytes, depth: treeDepthOf(file), regions };
}

function targetOfPage(header: string, previous: DamageTarget): DamageTarget {
  if (header === 'newer meta page') return 'newer header';
  if (header === 'older meta page') return 'older header';
  if (header === 'header of branch page') return 'branch';
  if (header === 'header of leaf page') return 'leaf';
  return header === 'header of overflow page' && previous === 'leaf' ? 'extent' : 'free list';
}

/** Fixes parts of the choice. The seed decides the rest. */
export interface DamageChoice {
  readonly target?: DamageTarget;
  readonly kind?: DamageKind;
  /** Limits the damage to regions with a matching name, such as `/^value of B$/`. */
  readonly region?: RegExp;
}

/** Chooses damage to a page that is in use. Throws if the file has no such page. */
export function chooseDamage(
  map: PageMap,
  below: (limit: number) => number,
  choice: DamageChoice = {},
): Damage {
  const { pageBytes } = map;
  const candidatesIn = (target: DamageTarget): readonly Region[] =>
    choice.region === undefined
      ? map.regions[target]
      : map.regions[target].filter(({ name }) => choice.region!.test(name));
  const targets = (choice.target === undefined ? DAMAGE_TARGETS : [choice.target]).filter(
    (target) => candidatesIn(target).length > 0,
  );
  if (targets.length === 0)
    throw new Error(
      `The file has no ${choice.region ?? 'region'} in ${choice.target ?? 'a page'}.`,
    );
  const target = targets[below(targets.length)]!;
  const kind = choice.kind ?? DAMAGE_KINDS[below(DAMAGE_KINDS.length)]!;
  const candidates = candidatesIn(target);
  const region = candidates[below(candidates.length)]!;
  const bit = randomBit([region], below);
  const page = Math.floor(bit / 8 / pageBytes);
  const place = kind === 'bit flip' ? `bit ${bit - region.start * 8} of ` : '';
  const name = `${kind} in ${target}, page ${page} (${place}${region.name})`;
  const pageStart = page * pageBytes;
  return { target, kind, name, pageStart, pageBytes, bit: kind === 'bit flip' ? bit : null };
}

export function applyDamage(path: string, damages: readonly Damage[]): void {
  for (const { bit, pageStart, pageBytes } of damages) {
    if (bit !== null) {
      flipBits(path, [bit]);
      continue;
    }
    const file = openSync(path, 'r+');
    writeSync(file, Buffer.alloc(pageBytes), 0, pageBytes, pageStart);
    closeSync(file);
  }
}

/** Damages the intact data file of a stopped orderer once for each choice. */
export function damageFile(
  path: string,
  below: (limit: number) => number,
  choices: readonly DamageChoice[] = [{}],
): Damage[] {
  const map = pageMapOf(readDataFile(path));
  const damages = choices.map((choice) => chooseDamage(map, below, choice));
  applyDamage(path, damages);
  return damages;
}
