/**
 * Kills the commands for machines at random moments, and repeats them. CAIRN_TEST_SEED selects other
 * moments. A writer would time out if a channel lost its quorum.
 */
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { once } from '../support/once.ts';
import { Deployment, expectCleanDoctor, PACKAGE, STEP_TIMEOUT_MS } from './support/deployment.ts';
import { whyNoMachines } from './support/machines.ts';
import { expectReceiptsToHold, type Receipt, writeDuring } from './support/writer.ts';

vi.setConfig({ testTimeout: STEP_TIMEOUT_MS, hookTimeout: STEP_TIMEOUT_MS });

const obstacle = whyNoMachines();
const hosts = ['ledger1', 'ledger2', 'ledger3'];
const KILLS_PER_TASK = 4;

let state = Number(process.env.CAIRN_TEST_SEED ?? 1);
/** The minimal standard generator of Park and Miller. */
function random(): number {
  state = (state * 48_271) % 2_147_483_647;
  return state / 2_147_483_647;
}

describe.skipIf(obstacle !== null)(`killed commands${obstacle ? ` (${obstacle})` : ''}`, () => {
  let deployment: Deployment;
  const receipts: Receipt[] = [];
  beforeAll(async () => {
    deployment = await Deployment.boot([...hosts, 'ledger4']);
  });
  afterAll(() => deployment?.close());

  /**
   * Kills the command shortly after a random line of its progress, so that the moments do not depend on
   * the machine's speed. Its `ssh` processes die with it, or survive. Returns the number of kills.
   */
  async function killRepeatedly(command: string, lineCount: number): Promise<number> {
    for (let kills = 0; kills < KILLS_PER_TASK; kills++) {
      // Each run repeats some lines of the previous one, and then gets further.
      const line = 1 + Math.floor((lineCount * (kills + random())) / KILLS_PER_TASK);
      const [delay, group] = [(0.8 * random()).toFixed(2), random() < 0.5 ? '-' : ''];
      const { exitCode, output } =
        await deployment.attempt(`: >log; setsid ${command} >log 2>&1 & pid=$!
        while kill -0 $pid 2>/dev/null && [ $(wc -l <log) -lt ${line} ]; do sleep 0.02; done
        sleep ${delay}; kill -s KILL -- ${group}$pid; wait $pid; code=$?; cat log; exit $code`);
      process.stdout.write(
        `${command}: exit ${exitCode} after "${output.match(/^ {2}\S.*/gm)?.at(-1)}"\n`,
      );
      if (exitCode === 0) return kills;
      expect(exitCode, output).toBe(137);
    }
    await deployment.administer(command);
    return KILLS_PER_TASK;
  }

  async function during(label: string, work: () => Promise<unknown>): Promise<void> {
    receipts.push(...(await writeDuring(deployment, { label, channels: ['mychannel'] }, work)));
  }

  const install = once(async () => {
    await deployment.administer(`cairn init --machines ${hosts.join(',')}`);
    await killRepeatedly(`cairn deploy --package ${PACKAGE} --offline-dir /mnt/offline`, 16);
    await deployment.untilAtFullStrength(3);
  });
  test('an installation', install);

  test('an upgrade', async () => {
    await install();
    await deployment.administer(`mkdir next; tar -C next -xzf ${PACKAGE}; touch next/package/NEXT
      tar -C next -czf next.tgz package`);
    await during('upgrade', () => killRepeatedly('cairn deploy --package next.tgz', 8));
    for (const host of hosts) {
      const loaded = 'grep -o -m 1 "/opt/cairn-releases/[^/]*" /proc/$(pgrep -u cairn -o)/maps';
      await deployment.run(host, `[ -e $(${loaded})/lib/node_modules/@cairn/cli/NEXT ]`);
    }
  });

  test('a key rotation', async () => {
    await install();
    const seed = await deployment.seedOn('ledger2');
    await during('rotation', () => killRepeatedly('cairn orderer rotate-key orderer2', 2));
    await deployment.run('ledger2', `! grep -r ${seed} /etc/cairn`);
    await deployment.untilAtFullStrength(3);
  });

  test('a replacement', async () => {
    await install();
    await during('replacement', async () => {
      await deployment.machines.replace('ledger3');
      await killRepeatedly('cairn orderer replace orderer3', 12);
    });
    await deployment.untilAtFullStrength(3);
  });

  const addOrderer = once(async () => {
    await install();
    const add = 'cairn orderer add orderer4 --machine ledger4 --all';
    await during('addition', () => killRepeatedly(add, 14));
    await deployment.untilAtFullStrength(4);
  });
  test('an addition', addOrderer);

  test('a rebuild after the loss of all machines', async () => {
    await addOrderer();
    await expectReceiptsToHold(deployment, receipts);
    await deployment.administer('cairn orderer backup orderer2 --download backups');
    await Promise.all([...hosts, 'ledger4'].map(deployment.machines.replace));
    await killRepeatedly('cairn orderer restore backups/* orderer1 --offline-dir /mnt/offline', 16);
    await deployment.administer('cairn recover --all --yes');
    await killRepeatedly('cairn orderer replace orderer2,orderer3,orderer4', 16);
    expectCleanDoctor(await deployment.administer('cairn deploy'));
    await expectReceiptsToHold(deployment, receipts);
  });

  test('with another voter down, a replacement and an addition keep the quorum or refuse', async () => {
    await addOrderer();
    await deployment.machines.stop('ledger2');
    await during('degraded', async () => {
      // Four voters cannot lose two, so the next machine is lost while it is in no channel.
      await deployment.administer('cairn member remove orderer4 --all');
      await deployment.machines.replace('ledger4');
      const unreachable = { exitCode: 4, output: expect.stringContaining('Cannot reach orderer2') };
      expect(await deployment.attempt('cairn orderer replace orderer4')).toEqual(unreachable);
      const add = 'cairn orderer add orderer4 --machine ledger4 --all';
      expect(await deployment.attempt(add)).toEqual(unreachable);
      expect((await deployment.attempt('cairn status')).output).toContain('3 of 4 voters up');
    });
    await deployment.machines.replace('ledger3');
    const { exitCode, output } = await deployment.attempt('cairn orderer replace orderer3');
    expect([exitCode, output]).toEqual([4, expect.stringContaining('Nothing was changed')]);
    await deployment.machines.start('ledger2');
    await deployment.administer('cairn submit -c mychannel back --timeout-ms 60000');
    await deployment.administer('cairn orderer replace orderer3');
    await deployment.untilAtFullStrength(4);
    await expectReceiptsToHold(deployment, receipts);
  });
});
