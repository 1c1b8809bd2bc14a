/**
 * `cairn verify` verifies blocks from their bytes, without trusting any orderer. It checks
 * everything, lists all faults, and exits with code 5 if there are any. This file selects the mode,
 * and `../verify` implements the modes.
 */

import { nameSchema, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../../framework/command.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  connectionOptionNames,
  connectionOptions,
  list,
  option,
  stateOption,
  text,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { readGenesis, readStateFile, withStateFileName } from '../../given-file.ts';
import { tick } from '../../terminal/present.ts';
import { verifyArchiveAt } from '../../verify/archive.ts';
import { verifyMembers } from '../../verify/channel.ts';
import { verifyData } from '../../verify/directory.ts';
import { verifyEvidenceFile, verifyProofFile } from '../../verify/proof.ts';
import { verifyReceipt } from '../../verify/receipt.ts';
import { schemaOption, verifyMirror } from '../users-and-integrations/postgres-tables.ts';

const schema = z.object({
  channel: option(
    nameSchema.optional(),
    'Verify and compare all reachable members of this channel',
    { alias: 'c', words: 'channels', once: true },
  ),
  data: text('Verify the data directory of a stopped orderer', { once: true, valueName: 'DIR' }),
  receipt: text('Verify the receipt in this file; - reads standard input', { valueName: 'FILE' }),
  proof: text(
    'Verify the transaction proof in this file offline; requires --genesis. With --archive, require a complete archive with the transaction and history of the proof',
    { valueName: 'FILE' },
  ),
  evidence: text('Verify the evidence in this file that orderers signed contradictory statements', {
    valueName: 'FILE',
  }),
  archive: text(
    'Verify the archive at this directory or URL, without the cluster; requires --genesis',
    { valueName: 'DIR|URL' },
  ),
  complete: toggle('Require --archive to have every block of its checkpoint and of --state'),
  postgres: text(
    'Verify the "cairn postgres" mirror at this database URL, without the cluster; requires --genesis',
    { valueName: 'URL' },
  ),
  schema: schemaOption,
  genesis: text('Trust the genesis block in this file, and require the ledger to start with it', {
    valueName: 'FILE',
  }),
  signatures: option(
    wholeNumber(1).optional(),
    'Require signatures from this many voters on --proof; default: a majority',
  ),
  witnesses: option(
    list.optional(),
    'Require signatures from these witnesses on --proof (comma-separated keys)',
    { valueName: 'KEYS' },
  ),
  policy: text('Require the log key and the quorum of witnesses in this policy file on --proof', {
    valueName: 'FILE',
  }),
  organization: option(
    list.optional(),
    "Require one of these organizations' public files to name the author of --proof (comma-separated)",
    { valueName: 'FILES' },
  ),
  state: stateOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

async function verify(input: Input, session: Session): Promise<Result> {
  const { channel, data, receipt, proof, evidence, archive, postgres, genesis } = input;
  if (archive !== undefined) return await verifyArchiveAt(archive, input, session);
  if (proof !== undefined) return verifyProofFile(proof, input);
  if (evidence !== undefined) return verifyEvidenceFile(evidence, input);
  if (postgres !== undefined) return await verifyMirror(postgres, input, session);
  if (data !== undefined) return await verifyData(data, input, session);
  if (receipt !== undefined) return await verifyReceipt(receipt, input, session);
  const given = genesis === undefined ? null : readGenesis(genesis);
  if (channel !== undefined) {
    readStateFile(input.state);
    return await withConnection(input, session, (open) => verifyMembers(open, channel, input));
  }
  if (given !== null) {
    const { channel: name, channelId } = given;
    const text = `${tick} block 0 of ${name}, channel id ${channelId}`;
    return { json: { channel: name, channelId }, text };
  }
  throw usageError(
    'Choose what to verify: -c, --data, --receipt, --proof, --evidence, --archive, --postgres or --genesis.',
  );
}

export const verifyCommand = defineCommand({
  name: 'verify',
  summary: 'Verify chains, data, receipts, proofs and genesis files',
  examples: {
    'cairn verify -c mychannel': 'all members, compared byte by byte',
    'cairn verify --data .cairn/data/orderer3': 'a stopped orderer',
    'cairn verify --receipt receipt.json': 'check that a receipt is true',
    'cairn verify --proof payment-17.tlog-proof --genesis mychannel.genesis':
      'check offline that a transaction is in the channel',
    'cairn verify --proof payment-17.tlog-proof --genesis mychannel.genesis --policy audit.policy':
      'also require cosignatures from outside witnesses',
    'cairn verify --archive /archive --genesis mychannel.genesis':
      'an archive written by "cairn archive", by path or URL',
    'cairn verify --archive /archive --genesis mychannel.genesis --complete':
      'also require every block that its checkpoint covers',
    'cairn verify --postgres postgres://shop@127.0.0.1/shop --genesis mychannel.genesis':
      'the tables written by "cairn postgres"',
  },
  schema,
  modes: {
    '--channel': ['genesis', 'state', ...connectionOptionNames],
    '--data': ['genesis'],
    '--receipt': ['genesis', ...connectionOptionNames],
    '--archive': ['genesis', 'state', 'complete', 'proof'],
    '--proof': ['genesis', 'state', 'signatures', 'witnesses', 'policy', 'organization'],
    '--evidence': ['genesis', 'state'],
    '--postgres': ['genesis', 'state', 'schema'],
    '--genesis': [],
  },
  run: (input, session) =>
    verify(input, session).catch((error: unknown) => {
      throw withStateFileName(error, input.state);
    }),
});
