/**
 * Reads and writes `machines.json`, which lists the machines of a deployment. The client library
 * reads the hosts of the NATS servers from it too. Write it only inside `withFileLock`.
 */
import { existsSync } from 'node:fs';
import { writeFile } from '@cairn/platform/files';
import {
  clusterMismatch,
  everyNameSchema,
  notFound,
  parseJsonFile,
  readTextOrFail,
  usageError,
} from '@cairn/toolkit';
import { z } from 'zod';
import { requireOwnDirectory } from './cluster-file.ts';
import { knownChannels } from './genesis.ts';
import type { ClusterDirectory } from './paths.ts';

// Both values become arguments of `ssh`, and the host is also part of URLs and certificates.
const HOST = /^(?=.{1,253}$)[a-z\d](?:[a-z\d-]*[a-z\d])?(?:\.[a-z\d](?:[a-z\d-]*[a-z\d])?)*$/;
const USER = /^\w[\w.-]{0,63}$/;

const machineSchema = z.strictObject({
  /** The machine's orderer. A machine that runs NATS keeps the name after the orderer's removal. */
  name: everyNameSchema,
  host: z.string().regex(HOST, 'must be a host name or an IPv4 address'),
  /** The SSH user, unless the SSH configuration selects one. */
  user: z.string().regex(USER, 'must be a user name').optional(),
  runsNats: z.boolean(),
  /** During a replacement, the channels and roles to which the orderer must return. */
  returnsTo: z
    .array(z.strictObject({ channel: everyNameSchema, role: z.enum(['voter', 'learner']) }))
    .optional(),
});

const machinesFileSchema = z.strictObject({ machines: z.array(machineSchema) });

export type Machine = z.output<typeof machineSchema>;
export type MachineAddress = Pick<Machine, 'host' | 'user'>;

/** Parses `HOST` or `USER@HOST`. */
export function parseMachineAddress(text: string): MachineAddress {
  const at = text.indexOf('@');
  const [user, host] = [
    at === -1 ? undefined : text.slice(0, at),
    text.slice(at + 1).toLowerCase(),
  ];
  if (HOST.test(host) && (user === undefined || USER.test(user))) return { host, user };
  throw usageError(
    `${JSON.stringify(text)} is not a machine. Write HOST or USER@HOST, where HOST is a host name or an IPv4 address. Set a port or a jump host in your SSH configuration.`,
  );
}

export const hasMachines = ({ machinesFile }: ClusterDirectory): boolean =>
  existsSync(machinesFile);

/** Returns null if the directory does not describe a deployment on machines. */
export function readMachines(clusterDir: ClusterDirectory): readonly Machine[] | null {
  if (!hasMachines(clusterDir)) return null;
  requireOwnDirectory(clusterDir);
  const path = clusterDir.machinesFile;
  return parseJsonFile(path, readTextOrFail(path), machinesFileSchema, (fault) =>
    clusterMismatch(`${fault} Fix the file, or delete it and run "cairn init --machines" again.`),
  ).machines;
}

export function requireMachines(clusterDir: ClusterDirectory): readonly Machine[] {
  const machines = readMachines(clusterDir);
  if (machines !== null) return machines;
  throw clusterMismatch(
    `${clusterDir.directory} lists no machines. Record them with "cairn init --machines A,B,C", or select another directory with --dir.`,
  );
}

export const findMachine = (clusterDir: ClusterDirectory, name: string): Machine | undefined =>
  readMachines(clusterDir)?.find((machine) => machine.name === name);

export function requireMachine(clusterDir: ClusterDirectory, name: string): Machine {
  const machine = requireMachines(clusterDir).find((each) => each.name === name);
  if (machine !== undefined) return machine;
  throw notFound(
    `${name} has no machine. Assign one with "cairn orderer add ${name} --machine HOST".`,
  );
}

/**
 * Returns whether the orderer cannot be running yet, so that its host may simply be corrected. A
 * deployment records the public key before it starts an orderer. An orderer whose seed is in the
 * directory may have been installed by hand.
 */
export const isUndeployed = (clusterDir: ClusterDirectory, name: string): boolean =>
  !existsSync(clusterDir.signingKey(name)) &&
  (!existsSync(clusterDir.signingSeed(name)) || knownChannels(clusterDir).length === 0);

export function writeMachines(clusterDir: ClusterDirectory, machines: readonly Machine[]): void {
  writeFile(clusterDir.machinesFile, `${JSON.stringify({ machines }, null, 2)}\n`);
}

/** Adds the machine, or replaces the entry with its name. */
export function saveMachine(clusterDir: ClusterDirectory, machine: Machine): void {
  const machines = requireMachines(clusterDir);
  const at = machines.findIndex(({ name }) => name === machine.name);
  writeMachines(clusterDir, at === -1 ? [...machines, machine] : machines.with(at, machine));
}

export const natsUrlOf = ({ host }: MachineAddress): string => `tls://${host}:4222`;
