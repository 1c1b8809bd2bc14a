/**
 * Follows the manual after the loss of one machine, and then of all machines. The cluster has HTTPS,
 * tokens, a rotated key, a pruned channel, and a channel that only an application knows.
 */
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { hasProgram } from '../support/programs.ts';
import {
  administrator,
  Deployment,
  expectCleanDoctor,
  orderers,
  STEP_TIMEOUT_MS,
} from './support/deployment.ts';
import { whyNoMachines } from './support/machines.ts';
import { commandsIn, stepsIn } from './support/manual.ts';

vi.setConfig({ testTimeout: STEP_TIMEOUT_MS, hookTimeout: STEP_TIMEOUT_MS });

const obstacle = whyNoMachines();
const channels = ['audit', 'mychannel', 'tenant'];

const [storeSeed] = commandsIn('backup.md#store-a-seed-offline');
const [backUp] = commandsIn('backup.md#back-up-a-remote-orderer');
const [backUpArchive] = commandsIn('backup.md#back-up-an-archive');
/** Rotates the key whose seed is kept offline. */
const rotateKey = commandsIn('maintain.md#rotate-a-signing-key')[1]!.replaceAll(
  'orderer3',
  'orderer1',
);

interface Receipt {
  readonly channel: string;
  readonly id: string;
  readonly block: number;
  readonly index: number;
  readonly blockHash: string;
}

const byId = (one: Receipt, other: Receipt) => one.id.localeCompare(other.id);

describe.skipIf(obstacle !== null)(`lost machines${obstacle ? ` (${obstacle})` : ''}`, () => {
  let deployment: Deployment;
  /** The receipts that must survive. */
  const receipts: Receipt[] = [];

  /** Runs an application on the administrator's machine, and returns its result. */
  async function runProgram<Result>(body: string, setup = ''): Promise<Result> {
    const output = await deployment.administer(`${setup}
node --input-type=module - <<'END'
import { connect } from '/run/checkout/packages/client/dist/index.js';
import { verifyProof } from '/run/checkout/packages/client/dist/verification.js';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
const client = await connect();
const result = await (async () => { ${body} })();
await client.close();
console.log(JSON.stringify(result));
END`);
    return JSON.parse(output);
  }

  /** Submits to every channel at least five times, and for as long as /tmp/busy exists. */
  const submit = (label: string): Promise<Receipt[]> =>
    runProgram(`
      const receipts = [];
      for (let count = 0; count < 5 || existsSync('/tmp/busy'); count++) {
        for (const channel of ${JSON.stringify(channels)}) {
          const id = '${label}-' + channel + '-' + count;
          const options = { id, timeoutMs: 120_000 };
          const { block, index, blockHash } = await client.channel(channel).submit(id, options);
          receipts.push({ channel, id, block, index, blockHash });
        }
        await new Promise((resolve) => setTimeout(resolve, 500));
      }
      return receipts;`);

  /** Looks up each receipt's transaction, and verifies its proof against the original genesis block. */
  async function expectReceiptsToVerify({ needsState }: { needsState: boolean }): Promise<void> {
    for (const name of needsState ? channels : [])
      await deployment.administer(`cairn channel info -c ${name} --state > ${name}.state`);
    const found = await runProgram<Receipt[]>(`
      const found = [];
      for (const name of ${JSON.stringify(channels)}) {
        const genesis = readFileSync('/mnt/' + name + '.genesis');
        const trust = ${needsState} ? { state: readFileSync(name + '.state', 'utf8') } : {};
        const channel = client.channel(name, trust);
        const ids = ${JSON.stringify(receipts.map(({ id }) => id))};
        for (const id of ids.filter((each) => each.includes(name))) {
          const { block, index, blockHash } = await channel.lookup(id);
          verifyProof(await channel.prove(id), { genesis, ...trust });
          found.push({ channel: name, id, block, index, blockHash });
        }
      }
      return found;`);
    expect(found.toSorted(byId)).toEqual(receipts.toSorted(byId));
    for (const name of channels) await deployment.administer(`cairn verify -c ${name}`);
  }

  /** `output` is that of a procedure, which ends with the checks of the deployment. */
  async function expectFullStrength(output: string): Promise<void> {
    expectCleanDoctor(output, orderers);
    expect(output.match(/3 of 3 voters up, 2 needed$/gm), output).toHaveLength(channels.length);
    expect(await deployment.administer('ls cluster/keys')).not.toMatch(/orderer.\.signing\.nk/);
    for (const name of orderers) {
      await deployment.expectSecured(name);
      const owner = await deployment.run(name, `stat -c %U /proc/$(cat /run/cairn@${name}.pid)`);
      expect(owner).toBe('cairn\n');
    }
    if (hasProgram('Prometheus')) await deployment.untilScraped(orderers);
  }

  const seedsOf = (names: readonly string[]): Promise<string[]> =>
    Promise.all(names.map((it) => deployment.run(it, `cat /etc/cairn/keys/${it}.signing.nk`)));

  async function lose(...names: string[]): Promise<void> {
    await Promise.all(names.map((name) => deployment.machines.replace(name)));
    for (const name of names) await deployment.install(name);
  }

  /** Archives mychannel on the administrator's machine, and prunes 256 blocks on every orderer. */
  async function prune(): Promise<void> {
    await runProgram(`
      for (let count = 0; count < 512; count++) await client.channel('mychannel').submit('filler');
      return null;`);
    await deployment.administer(`cairn archive -c mychannel --to archive --once
      cairn archive --to archive --serve 0.0.0.0:8000 >archive.log 2>&1 &
      until grep -q Serving archive.log; do sleep 1; done
      echo CAIRN_KEEP=30d >>cluster/cairn.env
      echo CAIRN_ARCHIVE=http://$(getent hosts ${administrator} | cut -d' ' -f1):8000 >>cluster/cairn.env`);
    for (const name of orderers) {
      await deployment.administer(
        `ssh root@${name} 'cat >/etc/cairn/cairn.env' <cluster/cairn.env`,
      );
      await deployment.administer(`until curl -s http://${name}:9100/metrics |
        grep '^cairn_store_index_lag_blocks{channel="mychannel"}' | grep -qE ' 1?[0-9]{1,2}$'; do sleep 1; done`);
      // An orderer waits for hours before it prunes by itself.
      await deployment.run(
        name,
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
      await deployment.untilAtFullStrength(channels);
    }
  }

  beforeAll(async () => {
    deployment = await Deployment.boot(orderers);
    await deployment.deploy();
    await deployment.follow(commandsIn('deploy.md#destroy-the-local-signing-seeds'));
    await deployment.secureRestApi();
    await runProgram(
      `await client.createChannel('tenant', { members: ${JSON.stringify(orderers)} });
      for (const name of ${JSON.stringify(channels)})
        writeFileSync('/mnt/' + name + '.genesis', (await client.channel(name).block(0)).bytes);
      return null;`,
      'unset CAIRN_USER; export CAIRN_NKEY=cluster/keys/admin.nk',
    );
    receipts.push(...(await submit('first')));
    await deployment.untilAtFullStrength(channels);
    await deployment.administer(`${rotateKey}mkdir /mnt/offline\n${storeSeed}`);
    receipts.push(...(await submit('rotated')));
  });
  afterAll(() => deployment?.close());

  test('a lost machine is replaced while ordering continues', async () => {
    await deployment.untilAtFullStrength(channels);
    await deployment.administer('cairn member transfer-leader orderer3 -c tenant');
    await deployment.administer('echo CAIRN_LOG_LEVEL=warn > cluster/orderer3.env');
    const before = await seedsOf(['orderer3']);
    await lose('orderer3');
    // The procedure requires a leader for every channel.
    receipts.push(...(await submit('degraded')));

    await deployment.administer('touch /tmp/busy');
    const submitting = submit('replacing');
    const steps = stepsIn('recover.md#replace-a-lost-machine');
    // A first attempt at step 3 was interrupted between its two commands.
    const output = await deployment
      .follow(steps.toSpliced(2, 0, 'cairn orderer remove $names\n'))
      .finally(() => deployment.administer('rm /tmp/busy'));
    receipts.push(...(await submitting));

    await expectFullStrength(output);
    expect(await seedsOf(['orderer3'])).not.toEqual(before);
    expect(await deployment.run('orderer3', 'cat /run/cairn@orderer3.env')).toContain('=warn');
    await expectReceiptsToVerify({ needsState: false });
  });

  test('all machines are rebuilt from a backup that predates a key rotation', async () => {
    await prune();
    const report = await deployment.administer(
      `${backUp}${backUpArchive}cp -a backups/*Z /mnt/offline/backup`,
    );
    const pruned = /Blocks 1 to 255 of mychannel are pruned.* the archive at http/;
    expect(report).toMatch(pruned);
    const [lost] = await submit('unsaved');
    await deployment.administer(`${rotateKey}cp -a cluster /mnt/offline`);
    const before = await seedsOf(orderers);
    await lose(...orderers, administrator);
    await deployment.run(
      administrator,
      'cp -a /mnt/offline/backup /mnt/offline/cluster /mnt/backups/archive .',
    );

    const steps = stepsIn('recover.md#recover-from-the-loss-of-all-machines').map((step) =>
      step.replace('cairn recover --all', '$& --yes'),
    );
    const prometheus = steps.pop()!;
    const output = await deployment.follow(steps, { isCliConfigured: false });
    await deployment.startPrometheus(prometheus);

    expect(output).toMatch(pruned);
    await expectFullStrength(output);
    for (const name of orderers)
      await deployment.administer(`cairn fetch 1 -c mychannel --orderer ${name}`);
    // The proofs below must include transactions that only the archive had.
    expect(receipts.some(({ channel, block }) => channel === 'mychannel' && block < 256)).toBe(
      true,
    );
    for (const seed of await seedsOf(orderers)) expect(before).not.toContain(seed);
    // The recovery used the retired key.
    await deployment.administer(rotateKey);
    await deployment.untilAtFullStrength(channels);
    const lookup = `return await client.channel('${lost!.channel}').lookup('${lost!.id}');`;
    expect(await runProgram(lookup)).toBeNull();
    receipts.push(...(await submit('unsaved')));
    await expectReceiptsToVerify({ needsState: true });
    const firstId = await runProgram<string>(`
      const state = readFileSync('mychannel.state', 'utf8');
      const channel = client.channel('mychannel', { state });
      const [{ id }] = (await channel.block(1)).transactions;
      verifyProof(await channel.prove(id), { genesis: readFileSync('/mnt/mychannel.genesis'), state });
      return id;`);
    expect(
      await runProgram(`return client.channel('mychannel').lookup('${firstId}');`),
    ).toMatchObject({ block: 1 });
  });

  test('the rebuilt cluster creates channels with its new keys', async () => {
    await deployment.administer(`echo 'channel: later' > cluster/channels/later.yaml
      ${commandsIn('deploy.md#create-the-channels')[0]}`);
    await deployment.untilAtFullStrength([...channels, 'later']);
  });
});
