/** Scenarios for the rebuild of a damaged id index. */

import type { Harness } from './harness.ts';
import type { Scenario } from './scenario.ts';

const IDS = ['first', 'second', 'third', 'fourth'];

/** Commits ids, and restarts the only voter with a flipped bit in a table of its id index. */
function restartWithDamage(harness: Harness, table: string): void {
  harness.begin();
  for (const id of IDS) harness.committed(id, 'orderer1');
  harness.run(2_500);
  harness.crash('orderer1');
  harness.damage('orderer1', table, (record) => {
    record[9]! ^= 4;
  });
  harness.start('orderer1');
}

/**
 * Checks that the orderer never reports a committed id as unknown. A lookup is allowed to throw an
 * error instead.
 */
function checkLookups(harness: Harness): void {
  const { transactions } = harness.channel('orderer1');
  for (const id of IDS) {
    let isDenied = false;
    try {
      isDenied = transactions.find(id) === null;
    } catch (error) {
      if ((error as { code?: string }).code !== 'RECORD_DAMAGED') throw error;
    }
    harness.check(!isDenied, `the committed id ${id} is still known`);
  }
}

/** Crashes the orderer when the rebuild begins and at later moments, and resubmits every id. */
function rebuildThroughCrashes(harness: Harness): void {
  const isRepaired = (): boolean => {
    checkLookups(harness);
    return harness.channel('orderer1').damage.count === 0;
  };
  harness.until('the damage is found', () => !isRepaired());
  const { channelId } = harness.channel('orderer1');
  const { index } = harness.node('orderer1').orderer!.store.channel(channelId);
  harness.until('the rebuild begins', () => index.manifest.rebuild !== null);
  for (let crashes = 0; crashes < 8; crashes += 1) {
    if (crashes > 0) harness.cluster.world.runUntil(isRepaired, 1 + 2 * crashes);
    for (const id of IDS) harness.submit(id, 'orderer1');
    harness.crash('orderer1');
    harness.start('orderer1');
  }
  harness.run(1_000);
  harness.until('the index is repaired', isRepaired);
  harness.untilLeader();
  for (const id of IDS) {
    const { reply } = harness.committed(id, 'orderer1');
    harness.check(reply?.duplicate === true, `${id} gets its original receipt`);
  }
  harness.finish();
}

const tables = { page: 'p', run: 'e', manifest: 'm' };

export const indexScenarios: readonly Scenario[] = Object.entries(tables).map(([part, table]) => ({
  key: `damaged index ${part}`,
  name: `the only voter rebuilds an index with a damaged ${part}, and never forgets an id`,
  options: { orderers: 1 },
  play(harness) {
    restartWithDamage(harness, table);
    rebuildThroughCrashes(harness);
  },
}));
