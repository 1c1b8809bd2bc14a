/** Provides the disks of `--disk`: an emulated volume for each member of each system. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { compileVolumeTools, requireVolumeSupport } from '../support/volume/tools.ts';
import { createImage, mountVolume, type Profile, type Volume } from '../support/volume/volume.ts';
import type { Workspace } from '../support/workspace.ts';

const MEMBERS = 3;
const VOLUME_GIBIBYTES = 16;
const READ_AHEAD_KB = 128;

export interface Disks {
  /** Returns the data directories of one cluster, or undefined if it uses the workspace's disk. */
  allocate(): Promise<string[] | undefined>;
  /** Turns the delays on. Until then, the systems start and warm up at full speed. */
  throttle(): void;
}

export async function prepareDisks(
  workspace: Workspace,
  profile: Profile | 'local',
): Promise<Disks> {
  if (profile === 'local') return { allocate: async () => undefined, throttle() {} };
  requireVolumeSupport();
  await compileVolumeTools(workspace.folder);
  const image = join(workspace.folder, 'empty.img');
  await createImage(image, profile, VOLUME_GIBIBYTES);
  const plan = { tools: workspace.folder, image, profile, readAheadKb: READ_AHEAD_KB };
  const volumes: Volume[] = [];
  return {
    async allocate() {
      for (let at = 0; at < MEMBERS; at++) volumes.push(await mountVolume(workspace, plan));
      const directories = volumes.slice(-MEMBERS).map(({ path }) => join(path, 'data'));
      for (const directory of directories) mkdirSync(directory, { mode: 0o700 });
      return directories;
    },
    throttle() {
      for (const volume of volumes) volume.setThrottled(true);
    },
  };
}
