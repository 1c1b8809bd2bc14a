/**
 * The file in a backup that records what its data file cannot show: the archives, the state of each
 * copy, and the missing channels. It only informs the operator, so a backup can be restored without it.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isName } from '@cairn/ledger';
import { readTextFile } from '@cairn/platform';
import { parseEditedJson } from '@cairn/platform/edited-json';
import { writeFile } from '@cairn/platform/files';
import { MANIFEST_FILE } from '@cairn/store';
import type { BackupContents } from '@cairn/transport';
import { z } from 'zod';

const nameSchema = z.string().refine(isName);
const countSchema = z.int().min(0);

const manifestSchema = z.object({
  channels: z.array(
    z.object({
      channel: nameSchema,
      channelId: z.hex(),
      height: countSchema.nullable(),
      leaderHeight: countSchema.nullable(),
      state: z.enum([
        'current',
        'behind',
        'unconfirmed',
        'former',
        'removed',
        'stopped',
        'damaged',
      ]),
    }),
  ),
  archives: z.array(z.url()).exactOptional(),
  missing: z.array(nameSchema).default([]),
  unreadable: countSchema.default(0),
});

export type BackupManifest = z.output<typeof manifestSchema>;

export function writeManifest(directory: string, contents: BackupContents): void {
  const { channels, archives, missing, unreadable } = contents;
  const text = JSON.stringify({ channels, archives, missing, unreadable }, null, 2);
  writeFile(join(directory, MANIFEST_FILE), `${text}\n`, { mode: 0o600 });
}

/** Releases up to 0.13 wrote no manifest. */
export function readManifest(directory: string): BackupManifest | 'absent' | 'unreadable' {
  const path = join(directory, MANIFEST_FILE);
  if (!existsSync(path)) return 'absent';
  try {
    return manifestSchema.parse(parseEditedJson(readTextFile(path)));
  } catch {
    return 'unreadable';
  }
}
