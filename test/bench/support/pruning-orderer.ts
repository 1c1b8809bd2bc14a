/**
 * Runs an orderer that prunes blocks sooner than any setting allows. Takes the path of the
 * configuration file, the URL of the archive, a built checkout and the retention in milliseconds.
 * The retention also replaces the hour that an orderer waits before it trusts an archived file.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const [configFile, archive, checkout, keepMs] = process.argv.slice(2);
const load = (file: string) =>
  import(pathToFileURL(join(checkout!, 'packages/daemon/dist', file)).href);
const { runOrderer }: typeof import('@cairn/daemon') = await load('index.js');
const { loadOrdererConfig }: typeof import('@cairn/daemon/config') = await load('config.js');
const config = loadOrdererConfig(configFile!, { CAIRN_ARCHIVE: archive, CAIRN_KEEP: '1h' });
const running = await runOrderer(config, {
  pruning: { keepMs: Number(keepMs), durableAfterMs: Number(keepMs) },
  fatal: () => process.exit(1),
});
process.once('SIGTERM', () => void running.stop().then(() => process.exit(0)));
