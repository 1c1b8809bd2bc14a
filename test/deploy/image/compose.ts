/** Runs the Compose deployment with the real `docker compose` on a real engine. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import { requireCommit } from '../../releases/released-code.ts';
import { earlierMinorReleases } from '../../releases/support.ts';
import { makeAuthority } from '../../support/authority.ts';
import { temporaryFolder } from '../../support/folder.ts';
import { type Engine, startEngine } from '../support/engine.ts';
import { commandsIn, yamlIn } from '../support/manual.ts';
import { imageArchive } from './build.ts';
import { Administrator, SHOW_ERRORS, STEP_TIMEOUT_MS, testProcedures } from './procedures.ts';

const PREVIOUS_RELEASE = earlierMinorReleases.at(-1)!;
const MEMORY_LIMIT_BYTES = 2 * 1024 ** 3;

const numbers = [1, 2, 3, 4, 5];
const paths = 'deploy channels grafana/dashboards grafana/provisioning';
const ignored = ['cluster', 'backups', '.env', 'compose.override.yaml', 'cluster.tar', '*.nk'];
const copyCheckout = `tar -C '${checkout}' -c ${ignored.map((name) => `--exclude '${name}'`).join(' ')} ${paths} | tar -C /mnt -x`;
const write = (path: string, text: string): string => `cat >${path} <<'END'\n${text.trim()}\nEND`;
const inspect = (service: string, field: string): string =>
  `docker inspect --format '{{.${field}}}' $(docker compose ps --quiet ${service})`;

export function testCompose(): void {
  let engine: Engine;
  const admin = new Administrator({
    variant: 0,
    ordererCount: numbers.length,
    cluster: '/etc/cairn',
    run: (script) => {
      const setup = engine.name === 'podman' ? commandsIn('../reference/containers.md#podman') : [];
      return engine.run(
        ['mkdir -p deploy/compose; cd deploy/compose', ...setup, script].join('\n'),
      );
    },
    showLogs: `docker ps --all; docker compose logs --tail 8; docker compose logs | ${SHOW_ERRORS}`,
    asAdministrator: (script) => `docker compose run --rm --entrypoint sh admin -ec '${script}'`,
    probe: (number, path) => `curl -fso /dev/null http://127.0.0.1:${9100 + number}/${path}`,
    createChannels: 'docker compose run --rm --no-deps founding',
    defineChannel: `echo 'channel: later' >../../channels/later.yaml`,
    listAddedOrderer: `cp compose.yaml original
      sed -n '/^  orderer5:/,/ports/{s/5/6/g;p}' compose.yaml >service
      sed -i -e '/^services:/r service' -e 's/,orderer5$/&,orderer6/; s/orderers, "5"/orderers, "6"/' \\
        -e 's/^  data5:/&\\n  data6:/' compose.yaml`,
    stopAddedOrderer: 'echo y | docker compose rm --stop orderer6; mv original compose.yaml',
    renameVolume: 'sed -i s/data3/data3b/ compose.yaml',
  });

  /** Replaces `docker compose build`, because the engine cannot reach a registry. */
  const install = async (tag: string): Promise<string> =>
    `docker load --quiet --input '${await imageArchive(tag)}'
    docker tag cairn:${tag} docker.io/library/cairn:local`;

  /**
   * Deletes all containers and volumes, as the loss of the host would. `down` keeps a volume that the
   * Compose file no longer lists.
   */
  const destroy = `docker compose down --volumes --timeout 0
    for volume in $(docker volume ls --quiet); do docker volume rm "$volume"; done`;

  beforeAll(async () => {
    engine = await startEngine();
    await admin.follow(copyCheckout, await install('checkout'), 'docker compose up --wait');
    await admin.keepReceipt();
  }, STEP_TIMEOUT_MS);
  afterAll(() => engine?.close(), STEP_TIMEOUT_MS);

  test('orderers run unprivileged, with a read-only root and read-only keys', async () => {
    const output = await admin.follow(
      'docker compose exec orderer1 cat /proc/1/status /proc/1/mounts',
    );
    expect(output).toMatch(/^Uid:\t1000\t/m);
    expect(output).toMatch(/^CapBnd:\t0+$/m);
    expect(output).toMatch(/^\S+ \/ \S+ ro,/m);
    expect(output).toMatch(/ \/etc\/cairn \w+ ro,/);
  });

  test("an orderer passes the image's own check, and accepts a transaction over HTTP", async () => {
    const output = await admin.follow(
      'docker compose exec orderer1 node /opt/cairn/health.js',
      'curl -sS --data hello http://127.0.0.1:8081/v1/channels/mychannel/transactions',
    );
    expect(output).toContain('"block":');
  });

  test('a failed command has an exit code that stops a procedure', async () => {
    expect(await admin.follow('cairn --unknown >/dev/null 2>&1 || echo $?')).toBe('2\n');
  });

  test('Prometheus scrapes every orderer', async () => {
    const query = `curl -sS http://127.0.0.1:9090/api/v1/query --data-urlencode 'query=sum(up{job="cairn"})'`;
    await expect
      .poll(() => admin.follow(query), { timeout: 60_000, interval: 1_000 })
      .toContain(',"5"]');
  });

  test('ordering continues without an orderer, and a receipt survives "down" and "up"', async () => {
    const [guide = ''] = commandsIn('deploy.md#docker-compose');
    // The omitted lines change the directory, and start the deployment in the foreground.
    const lines = guide.trim().split('\n').slice(2);
    const down = lines.pop();
    expect(down).toMatch(/^docker compose down /);
    await admin.follow(...lines, 'cairn submit -c mychannel meanwhile', down);
    await admin.follow('[ -z "$(docker ps --all --quiet)" ]', 'docker compose up --wait');
    await admin.expectRecovered();
  });

  test('the saved genesis block verifies the ledger', async () => {
    const output = await admin.follow(
      admin.block('save-the-genesis-blocks'),
      'docker compose run --rm --volume "$PWD/mychannel.genesis:/saved" admin verify -c mychannel --genesis /saved',
    );
    expect(output).toContain('✓');
  });

  testProcedures(admin);

  test("a command opens a stopped orderer's data", async () => {
    await admin.follow(
      'stop_orderer 1',
      'docker compose run --rm --no-deps orderer1 orderer downgrade /var/lib/cairn --to 0.13',
      'start_orderer 1',
      admin.untilReady(1),
    );
    await admin.expectRecovered();
  });

  test('a lost host is replaced from a backup and the exported keys', async () => {
    const exported = await admin.follow(
      'rm -rf backups; install -d -o 1000 backups',
      admin.block('back-up-an-orderer'),
      admin.block('back-up-the-keys'),
      'tar -tf cluster.tar',
    );
    expect(exported).toContain('keys/admin.signing.nk');
    expect(exported).not.toMatch(/orderer\d\.signing\.nk/);
    const [functions, importKeys, restore, recover, replace, add] = commandsIn(
      'lost-compose-host.md#rebuild-the-cluster',
    );
    await admin.follow(
      destroy,
      functions,
      importKeys,
      'backup=$(echo backups/*Z)',
      restore,
      admin.untilStarted(3),
      `${recover!.trim()} --yes`,
    );
    await admin.follow(functions, replace, ...numbers.map(admin.untilStarted), add);
    await admin.follow('docker compose up --wait');
    await admin.expectRecovered();
  });

  test('the REST API serves HTTPS and requires a token', async () => {
    const authority = makeAuthority(temporaryFolder());
    const { certFile, keyFile } = authority.certify('api', 'DNS:ledger.example.com');
    await admin.follow(
      write('https.pem', `${readFileSync(certFile)}${readFileSync(keyFile)}`),
      write('ca.pem', readFileSync(authority.caFile, 'utf8')),
      ...commandsIn('deploy.md#with-docker-compose'),
      write('compose.override.yaml', yamlIn('deploy.md#with-docker-compose')),
      'docker compose up --wait',
    );
    const submit = (token: string) =>
      admin.follow(
        `curl -sS -o /dev/null -w '%{http_code}' --cacert ca.pem --resolve ledger.example.com:8081:127.0.0.1 \\
          -H "Authorization: Bearer ${token}" --data hello https://ledger.example.com:8081/v1/channels/mychannel/transactions`,
      );
    expect(await submit('wrong')).toBe('401');
    const readToken = admin.deployment.asAdministrator('cat /etc/cairn/keys/shop.token');
    expect(await submit(`$(${readToken} 2>/dev/null)`)).toBe('200');
    await expect
      .poll(() => admin.follow('docker compose logs orderer1'))
      .toContain('"user":"shop"');
  });

  test('an orderer stores and reads more than its memory limit of 2 GiB', async ({ skip }) => {
    await admin.follow(
      write(
        'compose.override.yaml',
        'services: { orderer1: { mem_limit: 2g, memswap_limit: 2g } }',
      ),
      'docker compose up --detach --no-deps --wait orderer1',
    );
    /** Reads whichever of the files exists. They differ between the versions of control groups. */
    const readGroup = (files: string) =>
      admin.follow(
        `docker compose exec orderer1 sh -c 'cd /sys/fs/cgroup; cat ${files} 2>/dev/null; :'`,
      );
    const limit = await readGroup('memory.max memory/memory.limit_in_bytes');
    skip(Number(limit) !== MEMORY_LIMIT_BYTES, 'The engine cannot limit memory on this machine.');
    const started = await admin.follow(inspect('orderer1', 'State.StartedAt'));

    await admin.follow(
      "echo 'channel: large' >../../channels/large.yaml",
      'cairn channel create -f /channels/large.yaml --members orderer1',
      'cairn bench -c large --size 65536 --transactions 40000 --concurrency 100',
    );
    expect(await admin.follow('cairn verify -c large')).toContain('✓');
    const size = await admin.follow(
      'docker compose exec orderer1 stat -c %s /var/lib/cairn/data.mdb',
    );
    expect(Number(size)).toBeGreaterThan(MEMORY_LIMIT_BYTES);
    const usage = await readGroup(
      'memory.events memory/memory.max_usage_in_bytes memory/memory.oom_control',
    );
    // Version 2 counts how often the limit was reached. Version 1 reports the peak usage, which can
    // exceed the limit, because the kernel lets allocations through if they must not fail.
    const peakBytes = Number(/^\d+$/m.exec(usage)?.[0] ?? 0);
    const hasReachedLimit = /^max [1-9]/m.test(usage) || peakBytes >= MEMORY_LIMIT_BYTES;
    expect(hasReachedLimit, `the limit was reached:\n${usage}`).toBe(true);
    expect(usage).toMatch(/^oom_kill 0$/m);
    expect(await admin.follow(inspect('orderer1', 'State.StartedAt'))).toBe(started);
    await admin.expectRecovered();
  });

  test('a cluster of the previous release keeps ordering during an upgrade', async ({ skip }) => {
    const commit = requireCommit(PREVIOUS_RELEASE, skip);
    await admin.follow(
      destroy,
      'rm -f compose.override.yaml ../../channels/*',
      `git -C '${checkout}' archive ${commit} ${paths} | tar -C /mnt -x`,
      await install(commit),
      'docker compose up --wait',
    );
    await admin.keepReceipt();
    const imageOf = (number: number) => admin.follow(inspect(`orderer${number}`, 'Image'));
    const earlier = await imageOf(1);

    await admin.follow(copyCheckout, await install('checkout'));
    for (const number of numbers) {
      expect(await imageOf(number)).toBe(earlier);
      await admin.follow(
        `docker compose up --detach --no-deps --wait orderer${number} & upgrade=$!`,
        `cairn submit -c mychannel 'while orderer${number} restarts'`,
        'wait $upgrade',
      );
      expect(await imageOf(number)).not.toBe(earlier);
    }
    await admin.expectRecovered();
    expect(await admin.follow('cairn verify -c mychannel')).toContain('✓');
  });
}
