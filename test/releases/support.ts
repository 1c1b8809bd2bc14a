/** Lists the releases, and unpacks their data. `README.md` describes the contents of the archives. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Receipt } from '@cairn/client';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';

const folder = fileURLToPath(new URL('.', import.meta.url));

const archiveOf = (release: string): string => join(folder, release, 'data', 'cluster.tar.gz');

/** The directories of all releases, oldest first. The last one may be the coming release. */
export const releaseNames: readonly string[] = [
  'ff68859',
  '4d049dd',
  ...readdirSync(folder)
    .filter((name) => /^\d+\.\d+\.\d+$/.test(name))
    .sort(new Intl.Collator('en', { numeric: true }).compare),
];

/** The coming release has only programs, until `npm run release` adds its data. */
export const isReleased = (release: string): boolean => existsSync(archiveOf(release));

/**
 * The minor releases before the packages' version, oldest first. Only the last of them may share a
 * cluster with this checkout, so a test of a rolling upgrade must not name a fixed release.
 */
export const earlierMinorReleases: readonly string[] = releaseNames
  .filter((name) => name.endsWith('.0') && isReleased(name))
  .slice(0, -1);

/** RELEASE_DATA replaces the committed data with larger clusters from `write-data.js --keep`. */
const given = process.env.RELEASE_DATA?.split(',');

export const releases: readonly string[] = given ?? releaseNames.filter(isReleased);

export interface KeptReceipt {
  readonly channel: string;
  /** The payload's hash, in hex. */
  readonly sha256: string;
  readonly receipt: Receipt;
}

export interface KeptChannel {
  readonly height: number;
  readonly channelId: string;
  readonly newestHash: string;
  readonly configNumber: number;
}

export interface ReleaseData extends GuardedDirectory {
  /** The cluster directory. */
  readonly cluster: string;
  readonly receipts: readonly KeptReceipt[];
  readonly channels: Readonly<Record<string, KeptChannel>>;
  readonly blocks: readonly {
    readonly channel: string;
    readonly number: number;
    readonly bytes: Buffer;
  }[];
  data(orderer: string): string;
}

/** Unpacks a copy that the test may modify. Processes that use it exit with the test. */
export function unpack(release: string): ReleaseData {
  const directory = makeGuardedDirectory('cairn-release-', { hasDetached: true });
  const [command, ...words] =
    given === undefined
      ? ['tar', '-xzf', archiveOf(release), '-C', directory.path]
      : ['cp', '-R', `${release}/.`, directory.path];
  const { status, stderr } = spawnSync(command!, words);
  if (status !== 0) throw new Error(`${command} failed: ${stderr}`);
  return { ...directory, ...readData(directory.path) };
}

function readData(path: string): Omit<ReleaseData, keyof GuardedDirectory> {
  const textOf = (name: string): string => readFileSync(join(path, name), 'utf8');
  const lines = textOf('receipts.jsonl').trimEnd().split('\n');
  const cluster = join(path, 'cluster');
  return {
    cluster,
    receipts: lines.map((line) => JSON.parse(line)),
    channels: JSON.parse(textOf('channels.json')),
    blocks: readdirSync(join(path, 'blocks')).map((name) => {
      const [, channel, number] = /^(.*)-(\d+)\.block$/.exec(name)!;
      const bytes = readFileSync(join(path, 'blocks', name));
      return { channel: channel!, number: Number(number), bytes };
    }),
    data: (orderer) => join(cluster, 'data', orderer),
  };
}
