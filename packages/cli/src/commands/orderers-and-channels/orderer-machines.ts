/** `cairn orderer add --machine` and `cairn orderer replace`. */

import { natsUrlOf, parseMachineAddress } from '@cairn/cluster';
import type { MachinesReport, OrdererReport } from '@cairn/cluster/machines';
import { formatList, usageError } from '@cairn/toolkit';
import type { CommandSession, Result } from '../../framework/command.ts';
import { type MachinesInput, withMachines } from '../../framework/machines.ts';
import { typedCommand } from '../../framework/typed-commands.ts';
import { tick } from '../../terminal/present.ts';

interface Input extends MachinesInput {
  readonly machine?: string | undefined;
  readonly channels?: readonly string[] | undefined;
  readonly all: boolean;
  readonly learner: boolean;
  readonly backup?: string | undefined;
  readonly overwrite: boolean;
}

const CHANNELS_NAMED_MAX = 10;

function describeOrderer({ name, host, key, channels }: OrdererReport): string[] {
  const roles = (['voter', 'learner'] as const).flatMap((role) => {
    const names = channels.filter((each) => each.role === role).map(({ channel }) => channel);
    return names.length === 0 ? [] : `  ${role} in ${formatList(names, CHANNELS_NAMED_MAX)}`;
  });
  return [`${tick} ${name} runs on ${host}, and signs with ${key}.`, ...roles];
}

const resultOf = ({ failure, ...json }: MachinesReport, text: readonly string[]): Result => ({
  json,
  text,
  ...(failure !== null && { failure }),
});

export async function addOnMachine(name: string, input: Input, session: CommandSession) {
  const address = parseMachineAddress(input.machine!);
  const channels = input.all ? 'all' : (input.channels ?? []);
  if (input.learner && channels.length === 0)
    throw usageError('--learner requires --channels or --all.');
  const request = {
    ...input,
    address,
    channels,
    role: input.learner ? 'learner' : 'voter',
  } as const;
  const report = await withMachines(input, session, ({ addMachine }, context) =>
    addMachine(name, request, context),
  );
  const next = `  next  ${typedCommand(session.terminal, `cairn member add ${name} -c CHANNEL`)}`;
  const text = report.orderers.flatMap(describeOrderer);
  return resultOf(report, channels.length === 0 ? [...text, next] : text);
}

export async function replaceOnMachines(list: string, input: Input, session: CommandSession) {
  const names = [...new Set(list.split(',').map((name) => name.trim()))];
  const address = input.machine === undefined ? undefined : parseMachineAddress(input.machine);
  const report = await withMachines(input, session, ({ replaceMachines }, context) =>
    replaceMachines(names, { ...input, address }, context),
  );
  const { orderers, intact, installed } = report;
  const text = orderers.flatMap((orderer) => {
    const { name, host, key } = orderer;
    if (key === null) return `${tick} ${host} runs the NATS server of the retired ${name}.`;
    if (!intact.includes(name)) return describeOrderer(orderer);
    return `${tick} ${name} runs on ${host}, which has its key, so nothing was replaced.`;
  });
  const advice = `Earlier backups list the old key. Renew your offline seed with "${typedCommand(session.terminal, 'cairn deploy --offline-dir DIR')}", create a new backup, and copy the cluster directory.`;
  const finish = `To complete the installation, run "${typedCommand(session.terminal, 'cairn deploy --offline-dir DIR')}".`;
  const notes = [
    ...(installed.length > 0 ? [finish] : []),
    ...(intact.length + installed.length < names.length ? [advice] : []),
    ...orderers.flatMap(({ host, key }) =>
      key === null && address !== undefined
        ? `Give your applications the new address, ${natsUrlOf({ host })}.`
        : [],
    ),
  ];
  return { ...resultOf(report, text), notes };
}
