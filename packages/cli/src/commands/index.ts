/** The list of all commands. */

import type { Command } from '../framework/command.ts';
import { adminCommand } from './admin.ts';
import { archiveCommand } from './archive.ts';
import { backupCommand, restoreCommand } from './backup.ts';
import { benchCommand } from './bench.ts';
import { channelCommand } from './channel.ts';
import { cheatCommand } from './cheat.ts';
import { configCommand } from './config.ts';
import { doctorCommand } from './doctor.ts';
import { downCommand } from './down.ts';
import { downgradeCommand } from './downgrade.ts';
import { drainCommand, undrainCommand } from './drain.ts';
import { explainCommand } from './explain.ts';
import { fabricCommand } from './fabric.ts';
import { fetchCommand } from './fetch.ts';
import { followCommand } from './follow.ts';
import { gatewayCommand } from './gateway.ts';
import { guardCommand } from './guard.ts';
import { historyCommand } from './history.ts';
import { initCommand } from './init.ts';
import { logsCommand } from './logs.ts';
import { memberCommand } from './member.ts';
import { killCommand, restartCommand, startCommand, stopCommand } from './one-orderer.ts';
import { ordererCommand } from './orderer.ts';
import { organizationCommand } from './organization.ts';
import { postgresCommand } from './postgres.ts';
import { proveCommand } from './prove.ts';
import { recoverCommand } from './recover.ts';
import { statusCommand } from './status.ts';
import { submitCommand } from './submit.ts';
import { tourCommand } from './tour.ts';
import { upCommand } from './up.ts';
import { userCommand } from './user.ts';
import { verifyCommand } from './verify.ts';
import { versionCommand } from './version.ts';
import { witnessCommand } from './witness.ts';
import { writerCommand } from './writer.ts';

/** The commands that `--help` lists, in display order. */
export const topics: Readonly<Record<string, readonly Command[]>> = {
  'A cluster on this machine': [initCommand, upCommand, downCommand, logsCommand],
  Transactions: [
    submitCommand,
    fetchCommand,
    historyCommand,
    followCommand,
    proveCommand,
    verifyCommand,
  ],
  Monitoring: [statusCommand, doctorCommand, configCommand, explainCommand, benchCommand],
  'Orderers and channels': [
    ordererCommand,
    startCommand,
    stopCommand,
    restartCommand,
    killCommand,
    drainCommand,
    undrainCommand,
    backupCommand,
    restoreCommand,
    downgradeCommand,
    channelCommand,
    memberCommand,
    adminCommand,
    writerCommand,
    recoverCommand,
    organizationCommand,
  ],
  'Users and integrations': [
    userCommand,
    gatewayCommand,
    postgresCommand,
    archiveCommand,
    witnessCommand,
    fabricCommand,
  ],
};

export const commands: readonly Command[] = [
  ...Object.values(topics).flat(),
  cheatCommand,
  versionCommand,
  tourCommand,
  guardCommand,
];
