/**
 * Replaces an organization's administrator key, which may be lost. The new seed moves into place
 * last, so repeating an interrupted replacement continues with the same key.
 */
import { existsSync } from 'node:fs';
import { linkFile, movePath } from '@cairn/platform/files';
import { requireClusterFile } from '../directory/cluster-file.ts';
import { generateSeed, publicKeyOf, recordAdministrators } from '../directory/keys.ts';
import { withProcessLock } from '../directory/lock.ts';
import { replaceOperator } from '../directory/orderer-file.ts';
import { ownAdministrator } from '../directory/organizations.ts';
import { administratorName, type ClusterDirectory } from '../directory/paths.ts';
import { runningProcess } from '../directory/processes.ts';
import { ORDERER_READY_TIMEOUT_MS, startOrderer, waitForCatchUp } from './start.ts';
import { stopOrderer } from './stop.ts';

export const replaceAdministratorKey = (
  clusterDir: ClusterDirectory,
  progress: (step: string) => void,
) =>
  withProcessLock(clusterDir, async () => {
    const oldKey = ownAdministrator(clusterDir);
    const seed = clusterDir.signingSeed(administratorName);
    const next = clusterDir.nextSigningSeed(administratorName);
    generateSeed(next);
    const key = publicKeyOf(next);
    const names = requireClusterFile(clusterDir).orderers.map(({ name }) => name);
    for (const name of names) replaceOperator(clusterDir, name, oldKey, key);
    const timeoutMs = ORDERER_READY_TIMEOUT_MS;
    const restarted = names.filter((name) => runningProcess(clusterDir, name) !== null);
    for (const name of restarted) {
      await stopOrderer(clusterDir, name);
      const started = await startOrderer(clusterDir, name, progress);
      // Stopping the next orderer before this one votes again could cost a channel its quorum.
      await waitForCatchUp(clusterDir, name, { started, timeoutMs, progress });
    }
    // Channels still list the old key, and may need its signature to replace it.
    const oldSeed = clusterDir.removedSigningSeed(oldKey);
    if (existsSync(seed) && !existsSync(oldSeed)) linkFile(seed, oldSeed, 'hard');
    movePath(next, seed);
    recordAdministrators(clusterDir);
    const others = names.filter((name) => !restarted.includes(name));
    return { key, oldKey, oldSeed: existsSync(oldSeed) ? oldSeed : null, restarted, others };
  });
