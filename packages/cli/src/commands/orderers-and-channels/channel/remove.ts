/** `cairn channel remove`: confirms the next step of a removal, and reports the outcome. */
import {
  cancelCreation,
  commitRemoval,
  completeRemoval,
  planRemoval,
  type RemovalPlan,
} from '@cairn/cluster';
import { usageError } from '@cairn/toolkit';
import type { Result, Session } from '../../../framework/command.ts';
import { confirm } from '../../../framework/confirm.ts';
import type { ConnectedSession } from '../../../framework/connection.ts';
import { withAdministration } from '../../../framework/connection.ts';
import { tick } from '../../../terminal/present.ts';
import { changeNotes, savedChangeResult } from './change.ts';
import { type ChannelInput, channelIn } from './config.ts';

interface Removal extends ConnectedSession<ChannelInput> {
  readonly channel: string;
}

export async function removeChannel(input: ChannelInput, session: Session): Promise<Result> {
  const channel = channelIn(input);
  return await withAdministration(input, session, (open) => remove({ ...open, channel }));
}

async function remove(removal: Removal): Promise<Result> {
  const { channel, input, observer } = removal;
  const { dryRun, out, yes } = input;
  const plan = await planRemoval(channel, removal);
  const { loss } = plan;
  if (plan.step === 'none') return resultOf(removal, 'is removed');
  if (out !== undefined && plan.step !== 'commit') {
    const reason = plan.step === 'cancel' ? 'has not started' : 'accepts no more changes';
    throw usageError(`${channel} ${reason}, so there is no change to write. Omit --out.`);
  }
  const keepsBlocks = out !== undefined || (plan.step === 'delete' && input.detach);
  if (loss !== null && !keepsBlocks) {
    if (dryRun) observer.onWarning(`Without --dry-run: ${loss}`);
    else await confirm(removal, { loss, word: channel, yes });
  }
  switch (plan.step) {
    case 'cancel':
      if (dryRun) return resultOf(removal, 'has not started, and would be withdrawn');
      await cancelCreation(plan, removal);
      return resultOf(
        removal,
        `is withdrawn from ${plan.prepared.map(({ orderer }) => orderer).join(', ')}`,
      );
    case 'commit': {
      const { sent, next } = await commitRemoval(plan, input, removal);
      if (next !== null) return await complete(next, removal);
      return (
        savedChangeResult(removal, sent) ?? {
          ...resultOf(removal, 'would be removed'),
          notes: changeNotes(sent),
        }
      );
    }
    case 'delete':
      return dryRun ? resultOf(removal, 'would be removed') : await complete(plan, removal);
  }
}

async function complete(
  plan: Extract<RemovalPlan, { step: 'delete' }>,
  removal: Removal,
): Promise<Result> {
  const deletedOn = await completeRemoval(plan, removal.input, removal);
  if (removal.input.detach)
    return resultOf(removal, 'no longer accepts transactions; its blocks are kept');
  return resultOf(removal, 'is removed', deletedOn);
}

function resultOf(
  { channel, input: { dryRun } }: Removal,
  what: string,
  deletedOn: readonly string[] = [],
): Result {
  const where = deletedOn.length === 0 ? '' : `; ${deletedOn.join(', ')} deleted its blocks`;
  return { json: { channel, dryRun, deletedOn }, text: `${tick} ${channel} ${what}${where}.` };
}
