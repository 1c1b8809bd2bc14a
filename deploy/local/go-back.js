/**
 * Does the same as `cairn orderer downgrade --to 0.1` for each of the given directories.
 *
 *   node deploy/local/go-back.js .cairn/data/*      data directories of stopped orderers
 *
 * This works only if no channel has been created or changed since the upgrade. Downgrade all orderers
 * of a cluster together.
 */
import { parseArgs } from 'node:util';
import { downgradeTo } from '@cairn/store';
import { exitOnUsageError, printHelp } from '../../tools/build/help.js';

if (process.argv.includes('--help')) printHelp('deploy/local/go-back.js');
try {
  const { positionals } = parseArgs({ allowPositionals: true });
  if (positionals.length === 0) printHelp('deploy/local/go-back.js');
  for (const directory of positionals) {
    await downgradeTo(directory, '0.1');
    process.stdout.write(`${directory} can be used by the first release.\n`);
  }
} catch (error) {
  if (error.name !== 'StoreError') exitOnUsageError(error);
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
}
