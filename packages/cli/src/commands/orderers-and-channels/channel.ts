/** `cairn channel`: creates channels and changes their settings at run time. */

import { readChangeFile, readDefinitions, readRecoveryFile } from '@cairn/cluster';
import { usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { type CommandSession, defineCommand, type Result } from '../../framework/command.ts';
import {
  argument,
  connectionOptions,
  inputFile,
  names,
  optionalChannelOption,
  optionalText,
  setting,
  text,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { readGenesis } from '../../given-file.ts';
import { changeOptions } from './channel/change.ts';
import {
  applyConfig,
  channelIn,
  diffConfig,
  editConfig,
  setFrozen,
  setNumbers,
  showConfig,
  signConfig,
} from './channel/config.ts';
import { createChannels } from './channel/create.ts';
import { join, withdraw } from './channel/join.ts';
import { runRecoveryStep } from './channel/recovery-file.ts';
import { removeChannel } from './channel/remove.ts';
import { listChannels, showChannel, showPolicy } from './channel/show.ts';
import { showState } from './channel/state.ts';

const actions = [
  'create',
  'join',
  'withdraw',
  'list',
  'info',
  'config',
  'freeze',
  'unfreeze',
  'remove',
] as const;
const steps = ['show', 'set', 'edit', 'diff', 'sign', 'apply'] as const;

const schema = z.object({
  action: argument(z.enum(actions), `Action: ${actions.join(', ')}`),
  step: argument(
    z
      .enum(steps, {
        error: `must be one of ${steps.join(', ')} after "config"; use -c to name the channel`,
      })
      .optional(),
    `Action on the settings: ${steps.join(', ')}`,
  ),
  numbers: argument(
    optionalText,
    'One or more comma-separated settings, such as batch.maxTransactions=500',
  ),
  channel: optionalChannelOption,
  file: inputFile('Change file or recovery file', {
    alias: 'f',
    descriptionByAction: {
      create: 'Channel definition (YAML), or a directory of definitions',
      join: 'Genesis block of the channel',
    },
  }),
  members: setting(names.optional(), 'Comma-separated orderers to use for "members: all"', {
    valueName: 'ORDERERS',
  }),
  replicas: setting(
    wholeNumber(1, 99).optional(),
    'Number of orderers to use for "members: all"; spreads them over sites, and picks those with the fewest channels',
  ),
  skipRemoved: toggle('Skip channels that were removed, instead of reusing their names'),
  yes: toggle('Skip the confirmation prompt', {
    alias: 'y',
  }),
  policy: toggle("Print the voters' keys as a C2SP policy for third-party verifiers"),
  state: toggle('Print the trusted state to pass to --state in prove, verify and witness'),
  ...changeOptions,
  detach: toggle(changeOptions.detach.description!, {
    descriptionByAction: {
      remove:
        'Commit the removal, but keep the blocks until you repeat the command without --detach',
    },
  }),
  out: text(
    'Write the change to this file for other administrators to sign, instead of applying it',
    {
      excludes: 'dryRun',
      valueName: 'FILE',
      descriptionByAction: {
        create: 'Write the genesis block to this file, for "cairn channel join"',
      },
    },
  ),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** The file decides which channel is changed, so a different name on the command line is a mistake. */
function requireSameChannel({ action, file, channel }: Input, { typed }: CommandSession): void {
  if (file === undefined || !typed?.includes('channel')) return;
  const definedIn = (): readonly { readonly channel: string }[] => {
    if (action === 'create') return readDefinitions(file);
    if (action === 'join') return [readGenesis(file)];
    return [readRecoveryFile(file)?.recovery ?? readChangeFile(file).settings];
  };
  const other = definedIn().find((each) => each.channel !== channel);
  if (other === undefined) return;
  throw usageError(`${file} is for the channel ${other.channel}, but --channel is ${channel}.`);
}

async function run(input: Input, session: CommandSession): Promise<Result | number> {
  requireSameChannel(input, session);
  const { action, step = 'show', file } = input;
  switch (action) {
    case 'create':
      if (file !== undefined) return await createChannels({ ...input, file }, session);
      throw usageError(
        '--file is missing: write "channel: NAME" into NAME.yaml, then "cairn channel create -f NAME.yaml".',
      );
    case 'join':
      if (file !== undefined) return await join({ ...input, file }, session);
      throw usageError(
        '--file is missing: pass the genesis block from "cairn channel create --out".',
      );
    case 'withdraw':
      return await withdraw({ ...input, channel: channelIn(input) }, session);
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
      if (file !== undefined && (step === 'diff' || step === 'sign' || step === 'apply')) {
        const recovery = readRecoveryFile(file);
        if (recovery !== null)
          return await runRecoveryStep(step, recovery, { ...input, file }, session);
      }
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

const changeOptionNames = ['channel', 'signWith', 'dryRun', 'force'] as const;

export const channelCommand = defineCommand({
  name: 'channel',
  summary: 'Create, list, configure, freeze and remove channels',
  actions: {
    create: 'Create channels from their definitions',
    join: 'Consent to a channel that you share with other organizations',
    withdraw: 'Stop serving a shared channel on your orderers, and keep its blocks',
    list: 'List the channels',
    info: 'Show the members, limits and policies of a channel',
    config: 'Show or change the settings of a channel',
    'config show': 'Print the settings of a channel as a change file (the default action)',
    'config set <numbers>': 'Change numeric settings of a channel',
    'config edit': 'Change the settings of a channel in your editor',
    'config diff': 'Show what a change file or recovery file would change',
    'config sign': 'Add your signature to a change file or recovery file',
    'config apply': 'Apply a change file or recovery file',
    freeze: 'Reject new transactions until the channel is unfrozen',
    unfreeze: 'Let a frozen channel accept transactions again',
    remove: 'Permanently delete a channel and its blocks',
  },
  examples: {
    'cairn channel create -f channels/audit.yaml':
      'create a channel on running orderers; safe to repeat',
    'cairn channel create -f audit.yaml --members orderer1,orderer2,orderer3 --nkey admin.nk':
      'create a channel on a remote cluster, as its administrator',
    'cairn channel create -f definitions --replicas 3':
      'create several channels, each on the three orderers with the fewest channels',
    'cairn channel join -f trade.genesis':
      'consent to a channel that you share with other organizations',
    'cairn channel withdraw -c trade': 'withdraw after confirmation; "cairn channel join" resumes',
    'cairn channel list': 'list the channels of the local cluster',
    'cairn channel list --json': 'print them as JSON',
    'cairn channel info -c mychannel': 'show its members, limits and policies',
    'cairn channel config set batch.maxTransactions=500 -c mychannel': 'change a numeric setting',
    'cairn channel config edit -c mychannel': 'change its settings in your editor',
    'cairn channel config show -c mychannel > change.yaml':
      'export the settings to edit them as a file',
    'cairn channel config diff -f change.yaml': 'compare the file with the current settings',
    'cairn channel config sign -f change.yaml': 'sign with the administrator key in --dir',
    'cairn channel config apply -f change.yaml --dry-run':
      'check the edited file; omit --dry-run to apply it',
    'cairn channel freeze -c mychannel': 'reject transactions until the channel is unfrozen',
    'cairn channel unfreeze -c mychannel': 'accept transactions again',
    'cairn channel remove -c mychannel':
      'permanently delete the channel and its blocks on every orderer',
  },
  schema,
  modes: {
    create: ['channel', 'file', 'members', 'replicas', 'skipRemoved', 'out'],
    join: ['channel', 'file', 'yes'],
    withdraw: ['channel', 'yes', 'dryRun'],
    list: [],
    'info --state': ['channel'],
    'info --policy': ['channel'],
    info: ['channel'],
    freeze: [...changeOptionNames, 'out'],
    unfreeze: [...changeOptionNames, 'out'],
    remove: [...changeOptionNames, 'out', 'yes', 'detach'],
    'config set': [...changeOptionNames, 'out', 'numbers'],
    'config edit': [...changeOptionNames, 'out', 'detach'],
    'config diff': ['channel', 'file'],
    'config sign': ['channel', 'file', 'signWith'],
    'config apply': [...changeOptionNames, 'file', 'detach', 'yes'],
    config: ['channel', 'step', 'signWith'],
  },
  run,
});
