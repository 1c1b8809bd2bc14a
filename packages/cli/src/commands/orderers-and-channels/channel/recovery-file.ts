/**
 * `cairn channel config diff`, `sign` and `apply` for a file from `cairn recover --out`. Approvals
 * of a recovery never expire, so every step checks that the channel still needs this recovery.
 */

import {
  formatRecoveryFile,
  mergeApprovals,
  planRecoveryFromFile,
  type RecoveryFile,
  recoverChannel,
  recoveryTargetOf,
  requireApprovals,
} from '@cairn/cluster';
import { approveRecovery } from '@cairn/ledger';
import { writeOutput } from '@cairn/platform/files';
import type { CommandSession, Result } from '../../../framework/command.ts';
import { withAdministration } from '../../../framework/connection.ts';
import { tick } from '../../../terminal/present.ts';
import { confirmRecovery, reviewRecovery } from '../recover.ts';
import { type ChannelInput, requireSigners, signedResult } from './config.ts';
import { describeRemainingSteps } from './recovery-steps.ts';
import { indentLines } from './review.ts';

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
    const plan = await planRecoveryFromFile(file, request, force, connection);
    const { channel, chosen, abandoned } = plan;
    const signers = step === 'sign' ? requireSigners(input, session) : [];
    const own = signers.map((signer) => approveRecovery(signer, recoveryTargetOf(chosen)));
    const signed = mergeApprovals(request.approvals, own);
    const review = await reviewRecovery(plan, signed, connection);
    const fields = { recovery: request.recovery, abandoned };
    if (step === 'diff')
      return { json: { ...fields, ...review.json }, text: review.effects, notes: review.notes };
    if (step === 'sign') {
      writeOutput(file, formatRecoveryFile({ ...request, approvals: signed }));
      return signedResult(file, signers, signed, review, fields);
    }
    session.terminal.note([...indentLines(review.effects), ...review.notes].join('\n'));
    const approvals = await requireApprovals(plan, connection, signed);
    const json = { ...chosen, recovered: !dryRun, dryRun, abandoned };
    if (dryRun) return { json, text: `${tick} ${file} is current and has enough signatures.` };
    if (approvals.some(({ key }) => !review.json.signedBy.includes(key))) {
      session.terminal.note('Applying this recovery adds your signature to it.');
    }
    await confirmRecovery([plan], { yes, all: false }, session);
    await recoverChannel(plan, approvals, connection, detach);
    const done = `${tick} ${chosen.orderer} has recovered ${channel}.`;
    return { json, text: [done, ...describeRemainingSteps([plan], connection)] };
  });
