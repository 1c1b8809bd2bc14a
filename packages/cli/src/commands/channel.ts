/** `cairn channel`: makes channels, and changes their settings while they run. */

import { usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { changeOptions, outOption } from '../channel-changes/change-command.ts';
import { type CommandSession, defineCommand, type Result } from '../command.ts';
import {
  connectionOptions,
  names,
  option,
  optionalChannelOption,
  optionalText,
  setting,
  text,
  toggle,
  wholeNumber,
} from '../options.ts';
import {
  applyConfig,
  diffConfig,
  editConfig,
  setFrozen,
  setNumbers,
  showConfig,
  signConfig,
} from './channel/config.ts';
import { createChannels } from './channel/create.ts';
import { removeChannel } from './channel/remove.ts';
import { listChannels, showChannel, showPolicy } from './channel/show.ts';
import { showState } from './channel/state.ts';

const actions = ['create', 'list', 'info', 'config', 'freeze', 'unfreeze', 'remove'] as const;
const steps = ['show', 'set', 'edit', 'diff', 'sign', 'apply'] as const;

const schema = z.object({
  action: option(z.enum(actions), `What to do: ${actions.join(', ')}`, { positional: true }),
  step: option(
    z
      .enum(steps, {
        error: `takes ${steps.join(', ')} after "config"; channels are named with -c`,
      })
      .optional(),
    `For config: ${steps.join(', ')}`,
    { after: 'config', positional: true },
  ),
  numbers: option(
    optionalText,
    'For config set: batch.maxTransactions=500, or several with commas between',
    { after: 'set', positional: true },
  ),
  channel: optionalChannelOption,
  file: text(
    'For create: definition of the channel (YAML), or a directory of them; for config: the change',
    { alias: 'f' },
  ),
  members: setting(
    names.optional(),
    'For create: orderers for "members: all", separated by commas',
  ),
  replicas: setting(
    wholeNumber(1, 99).optional(),
    'For create: so many orderers for "members: all", those with the fewest channels',
  ),
  yes: toggle('For remove: do not ask before', { alias: 'y' }),
  policy: toggle('For info: print the keys of the voters as a C2SP policy, for other verifiers'),
  state: toggle('For info: print what --state of prove, verify and witness takes'),
  ...changeOptions,
  out: outOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** An option that is not heeded would seem to have been. */
function refuseUnheeded({ action, step, numbers, dryRun, out, policy, state }: Input): void {
  const isSigning = action === 'config' && step === 'sign';
  if (dryRun && (action === 'create' || isSigning)) {
    throw usageError(`${isSigning ? 'config sign' : action} has no --dry-run: it acts at once.`);
  }
  const isMadeHere = ['freeze', 'unfreeze', 'remove'].includes(action) || step === 'set';
  if (out !== undefined && !isMadeHere) {
    throw usageError(`${action} has no --out: it is for config set, freeze, unfreeze and remove.`);
  }
  if (numbers !== undefined && step !== 'set') throw usageError(`Unknown argument: ${numbers}.`);
  if ((policy || state) && action !== 'info') {
    throw usageError(`${action} has no --${policy ? 'policy' : 'state'}: it is for info.`);
  }
}

async function run(input: Input, session: CommandSession): Promise<Result | number> {
  refuseUnheeded(input);
  const { action, step = 'show', file } = input;
  switch (action) {
    case 'create':
      if (file !== undefined) return await createChannels({ ...input, file }, session);
      throw usageError(
        '--file is missing: write "channel: NAME" into NAME.yaml, then "cairn channel create -f NAME.yaml".',
      );
    case 'list':
      return await listChannels(input, session);
    case 'info':
      if (input.state) return await showState(input, session);
      return input.policy ? await showPolicy(input, session) : await showChannel(input, session);
    case 'freeze':
    case 'unfreeze':
      return await setFrozen(input, session, action === 'freeze');
    case 'remove':
      return await removeChannel(input, session);
    case 'config': {
      const configure = {
        show: showConfig,
        set: setNumbers,
        edit: editConfig,
        diff: diffConfig,
        sign: signConfig,
        apply: applyConfig,
      };
      return await configure[step](input, session);
    }
  }
}

export const channelCommand = defineCommand({
  name: 'channel',
  summary: 'Create, list, configure, freeze and remove channels',
  examples: [
    ['cairn channel create -f channels/audit.yaml', 'on running orderers; harmless if it exists'],
    [
      'cairn channel create -f audit.yaml --members orderer1,orderer2,orderer3 --nkey admin.nk',
      'on a remote cluster, as its administrator',
    ],
    [
      'cairn channel create -f definitions --replicas 3',
      'a directory of them, each on the three orderers with the fewest channels',
    ],
    ['cairn channel info -c mychannel', 'members, limits and who may change them'],
    ['cairn channel config set batch.maxTransactions=500 -c mychannel', 'change a number'],
    ['cairn channel config edit -c mychannel', 'change its settings in your editor'],
    ['cairn channel config show -c mychannel > change.yaml', 'the same in steps: edit, then'],
    [
      'cairn channel config apply -f change.yaml --dry-run',
      '--dry-run only says what would happen',
    ],
    ['cairn channel freeze -c mychannel', 'takes no transactions until it is unfrozen'],
    ['cairn channel remove -c mychannel', 'for good: every orderer deletes its blocks'],
  ],
  schema,
  run,
});
