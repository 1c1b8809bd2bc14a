/**
 * The procedure that remains after a recovery. Archivers, witnesses and connectors are ordinary
 * clients, so a step that the channel's state cannot rule out is listed with its condition.
 */

import { hasMachines, isForeignOrderer, type Recovery } from '@cairn/cluster';
import { formatList } from '@cairn/toolkit';
import type { ConnectedSession } from '../../../framework/connection.ts';
import { quotedCommand, typedCommand } from '../../../framework/typed-commands.ts';
import { wrapText } from '../../../terminal/present.ts';

type Reader = Pick<ConnectedSession, 'clusterDir' | 'terminal'>;

interface Step {
  readonly text: string;
  readonly commands?: readonly string[];
  /** The section of the manual that has the details. */
  readonly page?: string;
}

const CHANNELS_NAMED_MAX = 5;
const TEXT_WIDTH = 92;

const channelsIn = (recoveries: readonly Recovery[]): string =>
  formatList(
    recoveries.map(({ channel }) => channel),
    CHANNELS_NAMED_MAX,
  );

/** The name is new for each recovery, because an earlier state is needed to read its lost blocks. */
const stateFileOf = ({ channel, chosen }: Recovery): string =>
  `${channel}-${chosen.hash.slice(0, 8)}.state`;

const othersIn = ({ config, chosen }: Recovery) =>
  config.members.filter(({ name }) => name !== chosen.orderer);

function memberSteps(recoveries: readonly Recovery[], { clusterDir, terminal }: Reader): Step[] {
  const others = recoveries.flatMap((recovery) =>
    othersIn(recovery).map(({ name, role }) => ({
      name,
      isForeign: isForeignOrderer(clusterDir, name),
      // One command for each member, so that a member that stays down holds up no other.
      command: `cairn member add ${name} -c ${recovery.channel}${role === 'learner' ? ' --learner' : ''}`,
    })),
  );
  if (others.length === 0) {
    const commands = recoveries.map(({ channel }) =>
      typedCommand(terminal, `cairn verify -c ${channel}`),
    );
    return [{ text: 'Find any blocks that are missing or damaged:', commands }];
  }
  const own = others.filter(({ isForeign }) => !isForeign);
  const foreign = others.filter(({ isForeign }) => isForeign);
  const namesIn = (some: typeof others) => [...new Set(some.map(({ name }) => name))].join(', ');
  const effect = 'The command saves any abandoned blocks, and waits until the member has rejoined.';
  const replacement = hasMachines(clusterDir)
    ? `If machines are permanently lost, name their orderers in ${quotedCommand(terminal, 'cairn orderer replace A,B')} instead.`
    : 'Replace a machine that is permanently lost.';
  const steps: Step[] = [];
  if (own.length > 0) {
    steps.push({
      text: `Bring back ${namesIn(own)}, because new blocks have only one copy until then. Start each orderer with the data that it still has, and run its command. ${effect} ${replacement}`,
      commands: own.map(({ command }) => typedCommand(terminal, command)),
      page: 'operations/recover.md#bring-back-the-other-members',
    });
  }
  if (foreign.length > 0) {
    steps.push({
      text: `Ask the owners of ${namesIn(foreign)} to start each orderer with the data that it still has, and to run its command. ${effect}`,
      commands: foreign.map(({ command }) => command),
    });
  }
  return steps;
}

function clientSteps(recoveries: readonly Recovery[], { terminal }: Reader): Step[] {
  const [first] = recoveries as [Recovery];
  const state =
    recoveries.length === 1 ? `--state ${stateFileOf(first)}` : '--state and the new file';
  const archived = recoveries.filter(({ info }) => info.archivedHeight !== undefined);
  const adapted = recoveries.filter(({ config }) => config.policies.fabricAdapters !== undefined);
  const when = recoveries.some((each) => othersIn(each).length > 0)
    ? 'Once the voters are back, create'
    : 'Create';
  return [
    {
      text: `${when} a trusted state, and give it to your auditors. They cannot verify new blocks without it.`,
      commands: recoveries.map((each) =>
        typedCommand(
          terminal,
          `cairn channel info -c ${each.channel} --state > ${stateFileOf(each)}`,
        ),
      ),
      page: 'guides/audit.md#prove-after-a-recovery',
    },
    {
      text:
        archived.length > 0
          ? `Restart every archiver of ${channelsIn(archived)} with ${state}. Archiving and pruning have stopped until then.`
          : `If you run archivers, restart them with ${state}.`,
      page: 'operations/archive.md#resume-after-a-recovery',
    },
    {
      text: `If you run witnesses, restart them with ${state}. A witness that has signed before needs an empty directory, unless it collects outside cosignatures.`,
      page: 'guides/outside-witnesses.md#resume-after-a-recovery',
    },
    {
      text: `If you run PostgreSQL connectors, restart them with ${state}. If one stops with BLOCKS_LOST, first move its lost rows.`,
      page: 'guides/postgres.md#the-connector-stops-with-blocks_lost',
    },
    {
      text: `${adapted.length > 0 ? `The Fabric adapters of ${channelsIn(adapted)} need` : 'If you run Fabric adapters, they need'} a new channel if blocks were lost.`,
      page: 'guides/fabric.md#block-derivation',
    },
    {
      text: 'Restart your applications, including the writers and readers of keys. Resubmit lost transactions with their original ids, because their receipts are void.',
      page: 'operations/recover.md#after-a-recovery',
    },
  ];
}

export function describeRemainingSteps(recoveries: readonly Recovery[], reader: Reader): string[] {
  const steps = [...memberSteps(recoveries, reader), ...clientSteps(recoveries, reader)];
  const lines = steps.flatMap(({ text, commands = [], page }, at) => [
    `${at + 1}. ${wrapText(text, TEXT_WIDTH).replaceAll('\n', '\n   ')}`,
    ...commands.map((command) => `     ${command}`),
    ...(page === undefined ? [] : [`   See docs/${page}`]),
  ]);
  return ['', 'Remaining steps:', ...lines];
}
