/**
 * Migrates a data directory from the first release. It reports when it starts, so that the test can
 * kill it.
 */
import { openDataDirectory } from '@cairn/store';

const [directory, known] = process.argv.slice(2);
const fatal = (error) => {
  throw error;
};
await openDataDirectory(
  { directory, mapBytes: 2 ** 34, fatal },
  {
    wallMs: () => Date.now(),
    setAside: ({ error }) => fatal(error),
    numbers: () => {
      process.stdout.write('begins\n');
      return { known: Number(known), fresh: 99 };
    },
    migrated: () => process.stdout.write('migrated\n'),
  },
);
process.stdin.on('end', () => process.exit()).resume();
