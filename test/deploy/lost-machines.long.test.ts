/**
 * Follows the manual after the loss of one machine, and then of all machines, and finally retires
 * every machine. The cluster has HTTPS, tokens, a learner, a rotated key, a pruned channel, and a
 * channel that only an application knows. Its installation starts with a mistyped host.
 */
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { runSteps, type Step } from '../docs/story.ts';
import { once } from '../support/once.ts';
import {
  administrator,
  Deployment,
  expectCleanDoctor,
  STEP_TIMEOUT_MS,
} from './support/deployment.ts';
import { whyNoMachines } from './support/machines.ts';
import { commandsIn } from './support/manual.ts';
import { expectReceiptsToHold, type Receipt, writeDuring } from './support/writer.ts';

vi.setConfig({ testTimeout: STEP_TIMEOUT_MS, hookTimeout: STEP_TIMEOUT_MS });

const obstacle = whyNoMachines();
const channels = ['mychannel', 'tenant'];
const orderers = ['orderer1', 'orderer2', 'orderer3'];

describe.skipIf(obstacle !== null)(`lost machines${obstacle ? ` (${obstacle})` : ''}`, () => {
  let deployment: Deployment;
  let hosts = ['ledger1', 'ledger2', 'ledger3'];
  /** The receipts that must survive. */
  const receipts: Receipt[] = [];

  const administer = (commands: string | undefined) => deployment.administer(commands);
  const during = async (label: string, work?: () => Promise<unknown>, written = channels) => {
    receipts.push(...(await writeDuring(deployment, { label, channels: written }, work)));
  };
  const lose = (...names: string[]) => Promise.all(names.map(deployment.machines.replace));
  const seeds = () => Promise.all(hosts.map((host) => deployment.seedOn(host)));
  const startPrometheus = async () => {
    const start = commandsIn('deploy.md#start-prometheus')[0]!.trim();
    await administer(`${start} >prometheus.log 2>&1 &`);
  };

  async function expectFullStrength(names = orderers): Promise<void> {
    expectCleanDoctor(await administer('cairn deploy'));
    await deployment.untilAtFullStrength(3, 3);
    expect(await administer('ls cluster/keys')).not.toMatch(/orderer.\.signing\.nk/);
    for (const host of hosts) {
      await deployment.expectSecured(host);
      await deployment.run(host, '! journalctl -u nats-server | grep -m 3 "IP SANs"');
    }
    await deployment.untilScraped(names);
    const alerts = 'max_over_time(ALERTS{alertname="CairnForgedMessages"}[1h])';
    expect(await deployment.query(alerts)).toEqual([]);
  }

  /** Archives mychannel on the administrator's machine, and prunes 256 blocks on every orderer. */
  async function prune(): Promise<void> {
    await deployment.runProgram(`
      for (let count = 0; count < 512; count++) await client.channel('mychannel').submit('filler');
      return null;`);
    await administer(`cairn archive -c mychannel --to archive --once
      cairn archive --to archive --serve 0.0.0.0:8000 >archive.log 2>&1 &
      until grep -q Serving archive.log; do sleep 1; done
      echo CAIRN_KEEP=30d >>cluster/cairn.env
      echo CAIRN_ARCHIVE=http://$(getent hosts ${administrator} | cut -d' ' -f1):8000 >>cluster/cairn.env
      cairn deploy`);
    for (const [at, name] of orderers.entries()) {
      await administer(`until curl -s http://${hosts[at]}:9100/metrics |
        grep '^cairn_store_index_lag_blocks{channel="mychannel"}' | grep -qE ' 1?[0-9]{1,2}$'; do sleep 1; done`);
      // An orderer waits for hours before it prunes by itself.
      await deployment.run(
        hosts[at]!,
        `systemctl stop cairn@${name}
node --input-type=module - <<'END'
import { Store, withLmdbDisk } from '/run/checkout/packages/store/dist/index.js';
await withLmdbDisk({ directory: '/var/lib/cairn/${name}', fatal: console.error }, async (disk) => {
  const store = Store.open(disk, { directory: null });
  const { channelId } = store.channels().find(({ name }) => name === 'mychannel');
  await new Promise((resolve) => store.channel(channelId).cut(resolve));
  store.close();
});
END
systemctl start cairn@${name}`,
      );
      await deployment.untilAtFullStrength(3, 3);
    }
  }

  beforeAll(async () => {
    deployment = await Deployment.boot([...hosts, 'ledger4', 'ledger5', 'ledger7']);
    await deployment.createHttpsCertificate();
    const [init, deploy] = commandsIn('deploy.md#install-the-cluster')[0]!.split('\n');
    await administer(`${init!.replace('ledger3', 'ledgr3')} --https-cert-file https.pem
      cairn user add shop --http`);
    const correction = 'cairn orderer replace orderer3 --machine';
    expect((await deployment.attempt(deploy!)).output).toContain(correction);
    await administer(`${correction} ledger3\n${deploy}`);
    await startPrometheus();
    await deployment.runProgram(
      `await client.createChannel('tenant', { members: ${JSON.stringify(orderers)} });
      writeFileSync('/mnt/mychannel.genesis', (await client.channel('mychannel').block(0)).bytes);
      return null;`,
      { setup: 'export CAIRN_NKEY=cluster/keys/admin.nk' },
    );
    await during('first', () => administer('cairn orderer rotate-key orderer1'));
    await administer(commandsIn('backup.md#store-a-seed-offline')[0]);
  });
  afterAll(() => deployment?.close());

  test('a lost machine is replaced while ordering continues', async () => {
    await administer(`cairn member transfer-leader orderer3 -c tenant
      echo CAIRN_LOG_LEVEL=warn > cluster/orderer3.env`);
    const [before, login] = [await seeds(), await administer('cat cluster/keys/orderer3.nk')];
    await during('replacement', async () => {
      await lose('ledger3');
      await administer(commandsIn('recover.md#replace-a-lost-machine')[0]);
    });
    await expectFullStrength();
    expect(before).not.toContain(await deployment.seedOn('ledger3'));
    expect(await administer('cat cluster/keys/orderer3.nk')).not.toBe(login);
    expect(await deployment.run('ledger3', 'cat /etc/cairn/orderer3.env')).toContain('=warn');
  });

  test('a working machine is never replaced', async () => {
    const before = await seeds();
    expect(await administer('cairn orderer replace orderer2')).toContain('nothing was replaced');
    const { output } = await deployment.attempt('cairn orderer replace orderer2 --machine ledger7');
    expect(output).toContain('orderer2 is still running');
    expect(await seeds()).toEqual(before);
  });

  test('a copy of a running orderer is not started', async () => {
    await deployment.run('ledger2', 'tar -C / -cf /mnt/keys.tar etc/cairn/keys');
    await deployment.run('ledger7', 'tar -C / -xf /mnt/keys.tar');
    const { output } = await deployment.attempt('cairn orderer replace orderer2 --machine ledger7');
    await deployment.run('ledger7', 'rm -r /etc/cairn /mnt/keys.tar');
    expect(output).toContain('orderer2 is still running');
  });

  test('a machine is not abandoned while its NATS server runs', async () => {
    await administer('cairn orderer stop orderer2');
    const { output } = await deployment.attempt('cairn orderer replace orderer2 --machine ledger7');
    await administer('cairn orderer start orderer2');
    expect(output).toContain('ledger2 still runs a NATS server');
  });

  test('an added learner returns as a learner, from a backup and without a NATS server', async () => {
    await administer(`cairn orderer backup orderer1 --download seed
      cairn orderer add orderer4 --machine ledger4 --channels tenant --learner --backup seed/*`);
    await lose('ledger4');
    const { exitCode, output } = await deployment.attempt('cairn deploy');
    expect([exitCode, output]).toEqual([4, expect.stringContaining('orderer replace orderer4')]);
    const replaced = await administer('cairn orderer replace orderer4 --backup seed/*');
    expect(replaced).toMatch(/restoring the backup.*\n {2}learner in tenant\n/s);
    expect(replaced).not.toContain('voter in');
    await deployment.run('ledger4', '[ ! -e /etc/cairn/tls/nats.key ] && ! pgrep nats-server');
    await administer(`cairn member remove orderer4 --all
      cairn orderer remove orderer4`);
    const retired = `! pgrep -u cairn && ls /var/lib/cairn/orderer4/removed-*/data.mdb &&
      [ -z "$(find /etc/cairn /var/lib/cairn -name '*.nk')" ]`;
    await deployment.run('ledger4', retired);
    await expectFullStrength();
  });

  const moveOrderer2 = once(async () => {
    await during('move', async () => {
      await deployment.machines.stop('ledger2');
      await administer('cairn orderer replace orderer2 --machine ubuntu@ledger7');
    });
    hosts = ['ledger1', 'ledger7', 'ledger3'];
    await expectFullStrength();
    await deployment.run('ledger1', '! grep ledger2 /etc/cairn/cairn.env');
    await expectReceiptsToHold(deployment, receipts);
  });
  test('a machine with a NATS server is replaced under another host name', moveOrderer2);

  test('a deployment fails while the NATS server of the replaced machine is back', async () => {
    await moveOrderer2();
    await deployment.machines.start('ledger2');
    await deployment.run(
      'ledger1',
      'until curl -s 127.0.0.1:8222/varz | grep -q ledger2:4222; do sleep 1; done',
    );
    const { exitCode, output } = await deployment.attempt('cairn deploy');
    await deployment.machines.stop('ledger2');
    expect([exitCode, output]).toEqual([4, expect.stringContaining('ledger2 runs a NATS server')]);
  });

  const rebuild = once(async () => {
    await prune();
    const [backUp] = commandsIn('backup.md#back-up-a-remote-orderer');
    const [backUpArchive] = commandsIn('backup.md#back-up-an-archive');
    const pruned = /Blocks 1 to 255 of mychannel are pruned.* the archive at http/;
    expect(await administer(`${backUp}${backUpArchive}cp -a backups/*Z /mnt/backup`)).toMatch(
      pruned,
    );
    const [lost] = await writeDuring(deployment, { label: 'unsaved', channels });
    await administer(`cairn orderer rotate-key orderer1
      cairn deploy --offline-dir /mnt/offline; cp -a cluster /mnt`);
    const before = await seeds();
    await lose(...hosts, administrator);
    await deployment.installCli();
    await administer('cp -a /mnt/backup /mnt/cluster /mnt/backups/archive .');
    await startPrometheus();

    const wrong = await deployment.attempt(
      'cairn orderer restore backup orderer3 --offline-dir /mnt/offline',
    );
    expect(wrong.output).toContain('It has the seed of orderer1');
    const steps = commandsIn('recover.md#recover-from-the-loss-of-all-machines').join('');
    const output = await administer(
      steps.replace('cairn recover --all', '$& --yes').replace(/ &$/m, ' >archive.log 2>&1 &'),
    );

    expect(output).toMatch(pruned);
    await expectFullStrength();
    for (const name of orderers) await administer(`cairn fetch 1 -c mychannel --orderer ${name}`);
    for (const seed of await seeds()) expect(before).not.toContain(seed);
    const lookup = `return await client.channel('${lost!.channel}').lookup('${lost!.id}');`;
    expect(await deployment.runProgram(lookup)).toBeNull();
    await during('unsaved');
    await expectReceiptsToHold(deployment, receipts);
    // Only the archive had the first transaction.
    await deployment.runProgram(`
      const state = readFileSync('mychannel.state', 'utf8');
      const proof = await client.channel('mychannel', { state }).prove('${receipts[0]!.id}');
      verifyProof(proof, { genesis: readFileSync('/mnt/mychannel.genesis'), state });
      return null;`);
  });
  test('all machines are rebuilt from a backup that predates a key rotation', rebuild);

  test('the rebuilt cluster creates channels with its new keys', async () => {
    await rebuild();
    await administer("echo 'channel: later' > cluster/channels/later.yaml; cairn deploy");
    await deployment.untilAtFullStrength(3, 3, 3);
  });

  /** Follows "Retire an orderer" up to the move of the NATS server. */
  const retire = (old: string, name: string, host: string) =>
    administer(`cairn orderer add ${name} --machine ${host}
      cairn member replace ${old} ${name} --all; cairn orderer remove ${old}; cairn deploy`);

  const expectNoServer = (host: string) =>
    deployment.run(
      host,
      `[ "$(systemctl is-enabled nats-server) $(systemctl is-active nats-server)" = 'disabled inactive' ]
      [ ! -e /etc/cairn/tls/nats.key ]`,
    );

  const replacements: Step[] = [
    {
      name: 'the first machine is still on',
      run: async () => {
        await retire('orderer1', 'orderer5', 'ledger4');
        const taken = await deployment.attempt('cairn orderer replace orderer1 --machine ledger3');
        expect(taken.output).toMatch(/one server fewer.*--machine ledger4/);
        await administer('cairn orderer replace orderer1 --machine ledger4');
        await expectNoServer('ledger1');
      },
    },
    {
      name: 'the second machine is already off',
      run: async () => {
        await retire('orderer2', 'orderer6', 'ledger5');
        await deployment.machines.stop('ledger7');
        const advice = 'cairn orderer replace orderer2 --machine';
        expect((await deployment.attempt('cairn deploy')).output).toContain(advice);
        expect(await administer(`${advice} ledger5`)).toContain('Erase that machine');
      },
    },
    {
      name: "the third machine's server first moves to an empty machine",
      run: async () => {
        await retire('orderer3', 'orderer7', 'ledger2');
        await Promise.all([deployment.machines.stop('ledger3'), lose('ledger1')]);
        const moved = await administer('cairn orderer replace orderer3 --machine ledger1');
        expect(moved).toContain('ledger1 runs the NATS server');
        await administer('cairn orderer replace orderer3 --machine ledger2');
        await expectNoServer('ledger1');
        await deployment.machines.stop('ledger1');
      },
    },
  ];

  async function expectOnlyNewMachines(): Promise<void> {
    hosts = ['ledger4', 'ledger5', 'ledger2'];
    const output = await administer('cairn deploy');
    expectCleanDoctor(output);
    expect(output).toContain('3 machines up to date. Nothing needed to change.');
    expect(output).not.toMatch(/^! /m);
    // The learner of another test may have left its entry, which nothing uses after its removal.
    const { machines } = JSON.parse(await administer('cat cluster/machines.json'));
    expect(machines.filter(({ name }: { name: string }) => name !== 'orderer4')).toEqual(
      hosts.map((host, at) => ({ name: `orderer${5 + at}`, host, runsNats: true })),
    );
    for (const host of hosts) {
      const variables = await deployment.run(host, 'curl -s 127.0.0.1:8222/varz');
      expect(JSON.parse(variables).connect_urls.sort()).toEqual(
        hosts.map((each) => `${each}:4222`).sort(),
      );
      await deployment.run(host, "! grep 'ledger[137]' /etc/cairn/cairn.env");
    }
    await deployment.untilScraped(['orderer5', 'orderer6', 'orderer7']);
    expect(await administer('cat cluster/prometheus/targets/*')).not.toMatch(/ledger[137]/);
    await expectReceiptsToHold(deployment, receipts);
  }

  // Each step has its own timeout.
  test('three machines are replaced by three others, one after another, under one writer', {
    timeout: 0,
  }, async ({ annotate }) => {
    const follow = (...steps: Step[]) => runSteps(steps, STEP_TIMEOUT_MS, annotate);
    await follow(
      { name: 'orderer2 moves to ledger7', run: moveOrderer2 },
      { name: 'two machines are emptied', run: () => lose('ledger2', 'ledger4') },
    );
    // Once mychannel has an archive, doctor rightly warns if tenant grows long without one.
    await during('refresh', () => follow(...replacements), ['mychannel']);
    await follow({ name: 'only the new machines remain', run: expectOnlyNewMachines });
  });
});
