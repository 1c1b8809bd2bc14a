/** The inhibition rules hide symptoms, but never a separate or worse incident. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { hasProgram } from '../support/programs.ts';
import { type Labels, startAlertmanager } from './alertmanager.ts';
import { rules } from './dashboard-files.ts';

const channel = { channel: 'mychannel', ledger: 'a' };
const outage = (code: string) => ({ alertname: 'CairnChannelUnavailable', ...channel, code });
const noLeader = { alertname: 'CairnNoLeader', ...channel };
const disconnected = { alertname: 'CairnNatsDisconnected', instance: 'orderer1' };

describe.skipIf(!hasProgram('alertmanager'))('during an outage', () => {
  let alertmanager: Awaited<ReturnType<typeof startAlertmanager>>;
  let count = 0;

  const place = makeGuardedDirectory('cairn-alertmanager-');
  beforeAll(async () => {
    alertmanager = await startAlertmanager(place.path);
  });
  afterAll(async () => {
    await alertmanager?.stop();
    await place.remove();
  });

  test.each<[string, string, Labels]>([
    ['another channel', 'NO_QUORUM', { ...noLeader, channel: 'audit' }],
    ['another ledger with the same name', 'NO_QUORUM', { ...noLeader, ledger: 'b' }],
    ['another cluster', 'NATS_DISCONNECTED', { ...disconnected, namespace: 'other' }],
    ['a disconnected orderer', 'MAJORITY_FULL', disconnected],
    ['a disconnected orderer of other channels', 'NATS_DISCONNECTED', disconnected],
    ['a full disk of other channels', 'MAJORITY_FULL', { alertname: 'CairnDiskAlmostFull' }],
    ['a lost spare', 'MAJORITY_FULL', { alertname: 'CairnOneFailureFromStopping', ...channel }],
    ['damaged data', 'NO_QUORUM', { alertname: 'CairnDataDamaged', ...channel }],
  ])('%s still pages', async (_name, code, other) => {
    const common = { job: `cairn${count++}`, severity: 'critical' };
    const symptom = { alertname: 'CairnSubmissionsStuck', ...channel };
    await alertmanager.fire([outage(code), symptom, other].map((each) => ({ ...each, ...common })));
    await expect
      .poll(() => alertmanager.paging(common.job), { timeout: 15_000 })
      .toEqual(['CairnChannelUnavailable', other.alertname]);
  });

  // More alerts can only inhibit more, so this covers every combination of incidents, in any order.
  test.each([
    ['CairnChannelUnavailable', []],
    ['CairnNoLeader', ['CairnChannelUnavailable']],
    ['CairnSubmissionsStuck', ['CairnChannelUnavailable']],
  ])('%s pages although all alerts except %j fire', async (name, exceptions: string[]) => {
    const job = `cairn${count++}`;
    const alerts = rules.flatMap(({ alert: alertname, labels }) =>
      alertname === undefined || exceptions.includes(alertname)
        ? []
        : [{ alertname, job, instance: 'orderer1', ...channel, ...labels }],
    );
    await alertmanager.fire(alerts);
    await expect.poll(() => alertmanager.paging(job), { timeout: 15_000 }).toContain(name);
  });
});
