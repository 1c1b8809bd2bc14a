/** `history`: runs the operations over a whole ledger of small blocks to their end, beside JetStream. */
import { join, resolve } from 'node:path';
import type { Bench } from '../bench.ts';
import { dataFolder, type Flags, parseChoice, readFlags, UsageError } from '../options.ts';
import { checkoutsOf, otherCheckout } from '../support/checkout.ts';
import { format, report, systemOf } from '../support/report.ts';
import { runRounds, type Trial } from '../support/rounds.ts';
import { withWorkspace } from '../support/workspace.ts';
import { buildLedger, CairnHistory, OFFLINE_ROWS, ONLINE_ROWS } from './cairn-rows.ts';
import { isJetStreamRow, JetStreamHistory } from './jetstream-rows.ts';

const ROWS = [...ONLINE_ROWS, ...OFFLINE_ROWS];
const BLOCKS_MIN = 1_000;

const flags = {
  rows: { value: ROWS.join(), meaning: 'rows to measure, separated by commas' },
  blocks: { value: 300_000, meaning: 'length of the chain, and messages in the stream' },
  rounds: { value: 5, meaning: 'measurements of each row on each system' },
  against: otherCheckout,
  rate: { value: 50, meaning: 'transactions per second of the writer in "archive-writer"' },
  seconds: { value: 20, meaning: 'longest duration of one measurement of "archive-writer"' },
  ledgers: { value: '', meaning: 'where to keep the ledger for later runs' },
  folder: dataFolder,
} as const satisfies Flags;

export const historyBench: Bench = {
  name: 'history',
  summary: 'archiving, audits, replay and catch-up over a whole ledger (Linux only)',
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    const { blocks, rounds } = options;
    const rows = options.rows.split(',').map((name) => parseChoice('rows', name, ROWS));
    if (blocks < BLOCKS_MIN) throw new UsageError(`--blocks must be at least ${BLOCKS_MIN}.`);
    if (Math.min(rounds, options.rate, options.seconds) < 1)
      throw new UsageError('--rounds, --rate and --seconds must be at least 1.');
    const checkouts = checkoutsOf(options.against);
    await withWorkspace(options.folder, async (workspace) => {
      const parent = resolve(options.ledgers || join(workspace.folder, 'ledgers'));
      const ledger = await buildLedger(parent, blocks);
      const sides: { system: string; cairn: CairnHistory }[] = [];
      for (const checkout of checkouts) {
        const cairn = await CairnHistory.start(workspace, checkout, ledger, options);
        sides.push({ system: systemOf('Cairn', checkout), cairn });
      }
      let jetStream: JetStreamHistory | undefined;
      for (const load of ROWS.filter((row) => rows.includes(row))) {
        for (const { cairn } of sides) await cairn.prepare(load);
        const trials: Trial[] = sides.map(({ system, cairn }) => ({
          system,
          load,
          measure: () => cairn.measure(load),
        }));
        if (isJetStreamRow(load)) {
          jetStream ??= await JetStreamHistory.start(workspace, blocks);
          const peer = jetStream;
          trials.push({ system: 'JetStream', load, measure: () => peer.measure(load) });
        }
        report(`${format(blocks)} blocks`, await runRounds(trials, rounds));
      }
    });
  },
};
