/**
 * Runs an orderer that prunes blocks as soon as they are archived, which no setting can enable.
 * Takes the path of the configuration file and the URL of the archive.
 */

import { runOrderer } from '@cairn/daemon';
import { loadOrdererConfig } from '@cairn/daemon/config';

const [configFile, archive] = process.argv.slice(2);
const config = loadOrdererConfig(configFile!, { CAIRN_ARCHIVE: archive, CAIRN_KEEP: '1h' });
await runOrderer(config, {
  pruning: { keepMs: 1_000, durableAfterMs: 1_000 },
  fatal: () => process.exit(1),
});
