/** The options of the `mixed` benchmark. */
import { dataFolder, type Values } from '../options.ts';

export const flags = {
  minutes: { value: 60, meaning: 'duration of the load' },
  channels: { value: 2, meaning: 'channels that share the load' },
  load: { value: 100, meaning: 'rate of calls, as a percentage of the default' },
  'link-delay-ms': { value: 100, meaning: 'one-way delay of the slow link' },
  'link-kbps': { value: 4_000, meaning: 'bandwidth of the slow link in each direction' },
  against: { value: '', meaning: 'a built checkout of the previous release, to upgrade from' },
  folder: dataFolder,
};

export type MixedOptions = Values<typeof flags>;
