/** Builds the ledger and the disk image that holds it, or reuses those of an earlier run. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { say } from '../bench.ts';
import { buildOnce } from '../support/folder.ts';
import { writeLedger } from '../support/ledger/data-files.ts';
import { History } from '../support/ledger/history.ts';
import { idOf, serialOf } from '../support/ledger/ids.ts';
import { format } from '../support/report.ts';
import { diskBytes } from '../support/resources.ts';
import { createImage } from '../support/volume/volume.ts';
import type { CloudOptions } from './flags.ts';

/** An orderer commits to its data file about once a second. */
const BLOCKS_PER_COMMIT = { small: 50, large: 5 };
/** In addition to the ledger and one backup. */
const FREE_GIBIBYTES = 12;

export interface LedgerImage {
  /** The data file is in the image's root directory. */
  readonly path: string;
  readonly ledgerBytes: number;
}

export async function imageOf(parent: string, options: CloudOptions): Promise<LedgerImage> {
  const { blocks, transactions, disk } = options;
  const ledger = join(parent, `cloud-${blocks}-blocks-of-${transactions}`);
  mkdirSync(parent, { recursive: true });
  await buildOnce(ledger, (unfinished) => {
    say(`Building a ledger of ${format(blocks)} blocks.`);
    const history = new History({
      height: blocks + 1,
      transactions,
      terms: 1,
      changes: 0,
      roles: ['voter', 'voter', 'voter'],
      idOf: (block, index) => idOf(serialOf(block, index, transactions)),
    });
    const step = BLOCKS_PER_COMMIT[transactions === 1 ? 'small' : 'large'];
    return writeLedger(unfinished, history, (writer) =>
      writer.appendInterleaved(history.height, step),
    );
  });
  const [path, ledgerBytes] = [`${ledger}.${disk}.img`, diskBytes(ledger)];
  await buildOnce(path, (unfinished) => {
    say('Copying the ledger to a disk image.');
    const gibibytes = FREE_GIBIBYTES + Math.ceil((2 * ledgerBytes) / 1024 ** 3);
    return createImage(unfinished, disk, gibibytes, ledger);
  });
  return { path, ledgerBytes };
}
