/**
 * Runs an orderer that prunes blocks sooner than any setting allows. Takes the path of the
 * configuration file, the URL of the archive, a built checkout and the retention in milliseconds.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const [configFile, archive, checkout, keepMs] = process.argv.slice(2);
const load = (file: string) =>
  import(pathToFileURL(join(checkout!, 'packages/daemon/dist', file)).href);
const { runOrderer }: typeof import('@cairn/daemon') = await load('index.js');
const { loadOrdererConfig }: typeof import('@cairn/daemon/config') = await load('config.js');
const config = loadOrdererConfig(configFile!, { CAIRN_ARCHIVE: archive, CAIRN_KEEP: '1h' });
await runOrderer(config, {
  pruning: { keepMs: Number(keepMs), durableAfterMs: 1_000 },
  fatal: () => process.exit(1),
});
