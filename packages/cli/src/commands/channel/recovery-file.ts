/**
 * `cairn channel config diff`, `sign` and `apply` for a file from `cairn recover --out`. Approvals
 * of a recovery never expire, so every step checks that the channel still needs this recovery.
 */

import { formatRecoveryFile, mergeApprovals, type RecoveryFile } from '@cairn/cluster';
import type { CommandSession, Result } from '@cairn/command';
import type { ConnectedSession } from '@cairn/command/connection';
import { withAdministration } from '@cairn/command/connection';
import { tick } from '@cairn/command/present';
import { indented } from '@cairn/command/review';
import { approveRecovery, checkRecoveryApprovals } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { writeOutput } from '@cairn/platform/files';
import { refused } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import {
  confirmRecovery,
  describeNextStep,
  placeOf,
  planRecoveries,
  recoverChannel,
  requireApprovals,
} from '../recover.ts';
import { type Recovery, reviewRecovery } from '../recovery-review.ts';
import { type ChannelInput, requireSigners, signedResult } from './config.ts';

/** Plans the recovery again. Throws if the file no longer matches the survivor, or was edited. */
async function planFromFile(
  path: string,
  { channelId, approvals, recovery: { channel, orderer, blocks, hash } }: RecoveryFile,
  force: boolean,
  session: ConnectedSession,
): Promise<Recovery> {
  const plan = (await planRecoveries({ channel, orderer, force, all: false }, session))[0]!;
  const { chosen } = plan;
  if (chosen.channelId !== channelId || chosen.hash !== hash || chosen.blocks !== blocks) {
    const message = `${path} is stale: it does not match the latest block of ${channel} on ${orderer}. Run "cairn recover ${orderer} -c ${channel} --out FILE" again, and collect new signatures.`;
    throw cairnError('CONFIG_STALE', { channel, message });
  }
  const policies = { admins: { keys: approvals.map(({ key }) => key), required: 0 } };
  const invalid = checkRecoveryApprovals(nodeCrypto, { policies }, placeOf(chosen), approvals);
  if (invalid === null) return plan;
  throw refused(`${path} was edited after it was signed: ${invalid.message}. Ask for a new file.`);
}

export const runRecoveryStep = (
  step: 'diff' | 'sign' | 'apply',
  request: RecoveryFile,
  input: ChannelInput & { readonly file: string },
  session: CommandSession,
): Promise<Result> =>
  withAdministration(input, session, async (connection) => {
    const { file, dryRun, yes, detach } = input;
    // Signers are warned about losses. Only the administrator who applies the file needs --force.
    const force = step !== 'apply' || input.force === true;
    const plan = await planFromFile(file, request, force, connection);
    const { channel, chosen, abandoned } = plan;
    const signers = step === 'sign' ? requireSigners(input, session) : [];
    const own = signers.map((signer) => approveRecovery(signer, placeOf(chosen)));
    const signed = mergeApprovals(request.approvals, own);
    const review = await reviewRecovery(plan, signed, connection);
    const fields = { recovery: request.recovery, abandoned };
    if (step === 'diff')
      return { json: { ...fields, ...review.json }, text: review.effects, notes: review.notes };
    if (step === 'sign') {
      writeOutput(file, formatRecoveryFile({ ...request, approvals: signed }));
      return signedResult(file, signers, signed, review, fields);
    }
    session.terminal.note([...indented(review.effects), ...review.notes].join('\n'));
    const approvals = await requireApprovals(plan, connection, signed);
    const json = { ...chosen, recovered: !dryRun, dryRun, abandoned };
    if (dryRun) return { json, text: `${tick} ${file} is current and has enough signatures.` };
    if (approvals.some(({ key }) => !review.json.signedBy.includes(key))) {
      session.terminal.note('Applying this recovery adds your signature to it.');
    }
    await confirmRecovery([plan], { yes, all: false }, session);
    await recoverChannel(plan, approvals, connection, detach);
    const done = `${tick} ${chosen.orderer} has recovered ${channel}.`;
    return { json, text: [done, describeNextStep([plan], connection)] };
  });
