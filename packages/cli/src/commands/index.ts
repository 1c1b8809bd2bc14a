/** The list of all commands. Each topic of `--help` has a directory. */

import type { Command } from '../framework/command.ts';
import { cheatCommand } from './cheat.ts';
import { downCommand } from './local-cluster/down.ts';
import { guardCommand } from './local-cluster/guard.ts';
import { initCommand } from './local-cluster/init.ts';
import { logsCommand } from './local-cluster/logs.ts';
import { tourCommand } from './local-cluster/tour.ts';
import { upCommand } from './local-cluster/up.ts';
import { benchCommand } from './monitoring/bench.ts';
import { configCommand } from './monitoring/config.ts';
import { doctorCommand } from './monitoring/doctor.ts';
import { explainCommand } from './monitoring/explain.ts';
import { statusCommand } from './monitoring/status.ts';
import { acceptLogLossCommand } from './orderers-and-channels/accept-log-loss.ts';
import { adminCommand } from './orderers-and-channels/admin.ts';
import { backupCommand } from './orderers-and-channels/backup.ts';
import { channelCommand } from './orderers-and-channels/channel.ts';
import { deployCommand } from './orderers-and-channels/deploy.ts';
import { downgradeCommand } from './orderers-and-channels/downgrade.ts';
import { drainCommand, undrainCommand } from './orderers-and-channels/drain.ts';
import { memberCommand } from './orderers-and-channels/member.ts';
import {
  killCommand,
  restartCommand,
  startCommand,
  stopCommand,
} from './orderers-and-channels/one-orderer.ts';
import { ordererCommand } from './orderers-and-channels/orderer.ts';
import { organizationCommand } from './orderers-and-channels/organization.ts';
import { recoverCommand } from './orderers-and-channels/recover.ts';
import { restoreCommand } from './orderers-and-channels/restore.ts';
import { writerCommand } from './orderers-and-channels/writer.ts';
import { fetchCommand } from './transactions/fetch.ts';
import { followCommand } from './transactions/follow.ts';
import { historyCommand } from './transactions/history.ts';
import { proveCommand } from './transactions/prove.ts';
import { submitCommand } from './transactions/submit.ts';
import { verifyCommand } from './transactions/verify.ts';
import { archiveCommand } from './users-and-integrations/archive.ts';
import { fabricCommand } from './users-and-integrations/fabric.ts';
import { gatewayCommand } from './users-and-integrations/gateway.ts';
import { postgresCommand } from './users-and-integrations/postgres.ts';
import { userCommand } from './users-and-integrations/user.ts';
import { witnessCommand } from './users-and-integrations/witness.ts';
import { versionCommand } from './version.ts';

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
    deployCommand,
    ordererCommand,
    startCommand,
    stopCommand,
    restartCommand,
    killCommand,
    drainCommand,
    undrainCommand,
    backupCommand,
    restoreCommand,
    acceptLogLossCommand,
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
