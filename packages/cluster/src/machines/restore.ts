/** Restores a backup on an orderer's machine. */
import { existsSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { MANIFEST_FILE } from '@cairn/store';
import { nullOnCairnError, readFileOrFail, rejected, usageError } from '@cairn/toolkit';
import { cairnError, parseJson } from '@cairn/transport';
import { z } from 'zod';
import { knownChannels } from '../directory/genesis.ts';
import { requireMachine } from '../directory/machines-file.ts';
import { hasDataFile, readStoredConfigs } from '../directory/stored-data.ts';
import { findQuorumRisk, surveyAllChannels } from '../lifecycle/survey.ts';
import { dataPathOf, digestOf, unitOf } from './layout.ts';
import { readOfflineSeeds, requireOfflineDirectory } from './offline-seeds.ts';
import { REMOTE_CLI } from './package.ts';
import { type DeployContext, waitForPossibleVotes } from './quorum.ts';
import { Rollout } from './rollout.ts';
import { startService, waitForService } from './services.ts';
import { type Host, labelOf, lastLinesOf, quote, RUN_DIRECTORY, runScript } from './ssh.ts';
import { upload, writeCommands } from './transfer.ts';

const BACKUP_FILES = ['data.mdb', 'data.wal', MANIFEST_FILE];

export function requireBackup(path: string): void {
  if (!hasDataFile(path)) throw usageError(`${path} is not a backup, because it has no data.mdb.`);
}

/** Holds the identity of a restored backup until the command ends, so that a repeat skips it. */
const RESTORED_MARKER = `${RUN_DIRECTORY}/restored`;

function identityOf(backup: string): string {
  const { size, mtimeMs, ino } = statSync(join(backup, 'data.mdb'));
  return digestOf(`${size} ${mtimeMs} ${ino}`);
}

const resultSchema = z.object({ warnings: z.array(z.string()).default([]) });

/**
 * Uploads a backup, and restores it with the machine's own CLI, which checks every record. The
 * orderer is stopped only after the upload and after `beforeStop`. It runs again if the restore fails.
 */
export async function restoreOnMachine(
  machine: Host,
  { backup, force, replace }: RestoreRequest,
  context: DeployContext,
  beforeStop: () => Promise<void> = async () => {},
): Promise<void> {
  const { clusterDir, observer } = context;
  const data = dataPathOf(clusterDir, machine.name);
  const staging = posix.join(posix.dirname(data), `.restore-${machine.name}`);
  // The orderer's user must be able to search the parent of its data directory.
  const clean = `mkdir -p ${quote(posix.dirname(data))}; rm -rf ${quote(staging)}`;
  await runScript(machine, clean, observer);
  observer.onProgress(`${machine.name}: uploading ${backup}`);
  for (const file of BACKUP_FILES.filter((each) => existsSync(join(backup, each))))
    await upload(machine, join(backup, file), `${staging}/backup/${file}`, observer);
  await beforeStop();
  observer.onProgress(`${machine.name}: checking and restoring the backup`);
  // The genesis blocks show whether the backup holds this cluster's ledgers.
  const pins = knownChannels(clusterDir).map((channel) =>
    writeCommands(
      `${staging}/channels/${channel}.genesis`,
      readFileOrFail(clusterDir.genesis(channel)),
    ),
  );
  const unit = quote(unitOf(machine, 'orderer'));
  const restore = `${REMOTE_CLI} orderer restore ${quote(`${staging}/backup`)} --dir ${quote(staging)} --to ${quote(data)}`;
  const flag = force ? ' --force' : replace ? ' --replace' : '';
  const script = `${pins.join('')}resume=:
if systemctl is-active --quiet ${unit}; then resume="systemctl start"; fi
trap ${quote(`rm -rf ${quote(staging)}; $resume ${unit}`)} EXIT
systemctl stop ${unit}
result=$(${restore} --json${flag} 2>${quote(`${staging}/log`)}) || fail "$(tail -n 1 ${quote(`${staging}/log`)})"
echo ${identityOf(backup)} >${RESTORED_MARKER}
echo "$result" | report result
`;
  const reported = await runScript(machine, script, observer);
  const { warnings = [] } = resultSchema.safeParse(parseJson(reported('result'))).data ?? {};
  for (const warning of warnings) observer.onWarning(lastLinesOf(warning));
}

export interface RestoreRequest {
  readonly backup: string;
  readonly force: boolean;
  /** Allows existing data like `force`, but not a damaged backup or another ledger. */
  readonly replace?: boolean;
  readonly offlineDir?: string | undefined;
}

/** A recovery accepts only the key that the backup lists, which may predate a rotation. */
async function findSeed(name: string, backup: string, directory: string): Promise<string> {
  const members = (await readStoredConfigs(backup))!.flatMap(({ config }) => config.members);
  const seeds = readOfflineSeeds(directory);
  const own = members.filter((member) => member.name === name);
  const seed = own.map(({ key }) => seeds.get(key)).find((each) => each !== undefined);
  if (seed !== undefined) return seed;
  const other = members.find(({ key }) => seeds.has(key));
  const advice = other ? ` It has the seed of ${other.name}, so restore that orderer instead.` : '';
  const listed = own[0] === undefined ? '' : ` (${own[0].key})`;
  throw rejected(
    `${directory} has no seed for the key of ${name} in this backup${listed}.${advice}`,
  );
}

/** Sets up the orderer's machine if it is empty, restores the backup, and waits until the orderer votes. */
export async function restoreOrderer(
  name: string,
  request: RestoreRequest,
  context: DeployContext,
) {
  const { clusterDir, observer, asAdministrator } = context;
  const { backup, force, replace, offlineDir } = request;
  const machine = requireMachine(clusterDir, name);
  requireBackup(backup);
  if (offlineDir !== undefined) requireOfflineDirectory(offlineDir, clusterDir);
  const seeds = new Map(offlineDir ? [[name, await findSeed(name, backup, offlineDir)]] : []);
  const rollout = await Rollout.plan({ seeds }, context);
  const { facts, isLost } = rollout.require(name);
  if (isLost) {
    throw rejected(
      `${labelOf(machine)} has lost its key. If the channels still have a quorum, run "cairn orderer replace ${name} --backup PATH". Otherwise, add --offline-dir with the directory that has its offline seed.`,
    );
  }
  const marker = await runScript(
    machine,
    `cat ${RESTORED_MARKER} 2>/dev/null | report id`,
    observer,
  );
  const isRestored = facts.hasData && marker('id').trim() === identityOf(backup);
  if (facts.hasData && !isRestored && !force && !replace) {
    throw rejected(
      `${labelOf(machine)} already has data. To restore the backup anyway, add --replace, which keeps that data under another name.`,
    );
  }
  // A restored orderer cannot vote until a quorum of the others readmits it.
  const requireQuorum = async () => {
    if (!facts.hasData) return;
    const surveys = await asAdministrator(surveyAllChannels).catch((error: unknown) =>
      facts.units.orderer.isRunning ? Promise.reject(error) : nullOnCairnError()(error),
    );
    const risk = findQuorumRisk(surveys ?? [], name);
    if (risk !== null)
      throw cairnError('QUORUM_AT_RISK', { message: `${risk.reason} ${risk.remedy}.` });
  };
  if (!isRestored) await requireQuorum();
  await rollout.claim();
  await rollout.prepare();
  rollout.require(name);
  if (!isRestored) await restoreOnMachine(machine, request, context, requireQuorum);
  await rollout.start();
  rollout.require(name);
  await startService(machine, 'orderer', context);
  await waitForService(machine, 'orderer', 'started', context);
  observer.onProgress(`${name}: catching up`);
  const leaderless = await waitForPossibleVotes(machine, context);
  await runScript(machine, `rm -f ${RESTORED_MARKER}`, observer);
  const lost = rollout.plans.filter((plan) => plan.isLost).map(({ target }) => target.name);
  return { data: dataPathOf(clusterDir, name), host: machine.host, lost, leaderless };
}
