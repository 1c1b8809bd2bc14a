/** `cairn recover`: shows what a recovery would lose, confirms it, and reports the outcome. */

import {
  type Connection,
  collectApprovals,
  compareRecovery,
  describeFence,
  describeUndo,
  formatRecoveryFile,
  planAllRecoveries,
  planRecovery,
  type Recovery,
  recoverChannel,
  requireApprovals,
} from '@cairn/cluster';
import type { Approval } from '@cairn/ledger';
import { writeOutput } from '@cairn/platform/files';
import { unavailable, usageError } from '@cairn/toolkit';
import { CairnError } from '@cairn/transport';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../../framework/command.ts';
import { confirm } from '../../framework/confirm.ts';
import type { ConnectedSession } from '../../framework/connection.ts';
import { withAdministration } from '../../framework/connection.ts';
import {
  connectionOptions,
  optionalChannelOption,
  optionalOrdererArgument,
  toggle,
} from '../../framework/options.ts';
import { columns, tick } from '../../terminal/present.ts';
import { changeOptions, describeSavedChange, outOption } from './channel/change.ts';
import { describeRemainingSteps } from './channel/recovery-steps.ts';
import { type Review, reviewSignatures } from './channel/review.ts';

const schema = z.object({
  orderer: optionalOrdererArgument(
    'Orderer to recover from; default: the one with the most blocks',
  ),
  channel: optionalChannelOption,
  all: toggle('Recover every channel that has lost its majority'),
  yes: toggle('Skip the confirmation prompt'),
  force: toggle(
    'Allow an orderer that has fewer blocks, a fenced copy, or a channel that was removed',
  ),
  signWith: changeOptions.signWith,
  out: outOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

export async function reviewRecovery(
  plan: Recovery,
  approvals: readonly Approval[],
  connection: Connection,
): Promise<Review> {
  const { effects, warnings, config } = await compareRecovery(plan, connection);
  return {
    effects,
    ...reviewSignatures(connection.clusterDir, [config, config], approvals, warnings),
  };
}

async function saveRecovery(
  file: string,
  plan: Recovery,
  session: ConnectedSession,
): Promise<Result> {
  const { channelId, channel, orderer, blocks, hash } = plan.chosen;
  const { approvals } = await collectApprovals(plan.chosen, session, []);
  const review = await reviewRecovery(plan, approvals, session);
  const recovery = { channel, orderer, blocks, hash };
  writeOutput(file, formatRecoveryFile({ channelId, approvals, recovery }));
  return describeSavedChange(session, file, review);
}

export async function confirmRecovery(
  recoveries: readonly Recovery[],
  { yes, all }: Pick<Input, 'yes' | 'all'>,
  session: Session,
): Promise<void> {
  const rows = recoveries.flatMap(({ channel, survivors, deposed }) =>
    survivors.map((each) => [
      ...(all ? [`  ${channel}`, each.orderer] : [`  ${each.orderer}`]),
      `${each.blocks} blocks`,
      `term ${each.lastTerm}`,
      describeFence(each) ?? (each.orderer === deposed ? 'leader' : ''),
    ]),
  );
  session.terminal.note(columns(rows));
  for (const recovery of recoveries) {
    const { channel, abandoned, silent } = recovery;
    const undo = describeUndo(recovery);
    if (undo !== null) session.terminal.note(undo);
    if (silent.length > 0) {
      session.terminal.note(
        `${silent.join(', ')} did not respond, and may have later blocks of ${channel}.`,
      );
    }
    for (const { orderer, from, blocks } of abandoned) {
      const range = `${from} to ${from + blocks - 1}`;
      session.terminal.note(
        `This abandons ${blocks} of the blocks of ${channel} on ${orderer} (${range}). They stay in its data directory.`,
      );
    }
  }
  session.terminal.note(
    'Stop any application that writes to keys before you continue, because lost versions can be assigned again.',
  );
  const describe = ({ channel, chosen }: Recovery): string =>
    `${chosen.orderer} will continue as the only voter in ${channel}.`;
  const what = recoveries.map(describe).join(' ');
  await confirm(session, {
    loss: recoveries.every(({ isAlone }) => isAlone)
      ? `${what} Compare the number of blocks with your latest receipt: any later blocks will be lost permanently.`
      : `${what} Blocks that exist only on other orderers, including any that did not respond, will be lost permanently from the channel.`,
    word: all ? 'all' : recoveries[0]!.channel,
    yes,
  });
}

async function recover(session: ConnectedSession<Input>): Promise<Result> {
  const { input, terminal } = session;
  const { json, all, out, channel: only } = input;
  const { recoveries, skipped } =
    all || only === undefined
      ? await planAllRecoveries(input, session)
      : { recoveries: [await planRecovery(only, input, session)], skipped: [] };
  if (recoveries.length === 0) {
    if (skipped.length === 0) return { text: 'No channels need recovery.' };
    throw unavailable(
      'NO_LEADER',
      `Nothing was recovered, and no leader responds for ${skipped.join(', ')}.`,
    );
  }
  if (out !== undefined) return await saveRecovery(out, recoveries[0]!, session);
  // Collect the approvals for all channels before changing any of them.
  const approvals = await Promise.all(recoveries.map((each) => requireApprovals(each, session)));
  await confirmRecovery(recoveries, input, session);
  let failure: CairnError | null = null;
  for (const [at, recovery] of recoveries.entries()) {
    const { channel, chosen, abandoned } = recovery;
    try {
      await recoverChannel(recovery, approvals[at]!, session);
      const text = `${tick} ${chosen.orderer} leads ${channel}.`;
      terminal.print(json ? JSON.stringify({ ...chosen, recovered: true, abandoned }) : text);
    } catch (error) {
      if (!all || !(error instanceof CairnError)) throw error;
      terminal.note(`${channel}: ${error.message}`);
      failure = error;
    }
  }
  if (failure !== null) throw failure;
  return { text: describeRemainingSteps(recoveries, session) };
}

export const recoverCommand = defineCommand({
  name: 'recover',
  summary: 'Recover a channel that has permanently lost its majority',
  examples: {
    'cairn recover -c mychannel':
      'recover from the orderer with the most blocks, after confirmation',
    'cairn recover orderer4 -c mychannel --yes': 'recover from orderer4 without confirmation',
    'cairn recover orderer4 -c mychannel --out change.yaml':
      'write the recovery to a file for other administrators to sign',
    'cairn recover orderer1 -c mychannel --force':
      'undo a recovery, and continue from the forked copy on orderer1',
    'cairn recover --all': 'recover every channel that has lost its majority',
    'cairn orderer restore PATH orderer4': 'restore first if only a backup remains',
  },
  schema,
  modes: { '--all': [], '--channel': ['out'] },
  run: (input, session) => {
    if (input.all || input.channel !== undefined)
      return withAdministration(input, session, recover);
    throw usageError('--channel or --all is missing. See "cairn recover --help".');
  },
});
