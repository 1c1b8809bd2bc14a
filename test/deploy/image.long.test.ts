/**
 * Builds the image, and follows docs/operations/containers.md on clusters that run from it. Stand-ins
 * for `docker compose` and `kubectl` apply the deployments' commands, settings, user and mounts.
 *
 * To skip the build, set TEST_IMAGE to a directory that support/build-image.sh has written.
 */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { hasProgram, kubectl } from '../support/programs.ts';
import { type Machines, startMachines, whyNoMachines } from './support/machines.ts';
import { commandsIn } from './support/manual.ts';

const BUILD_TIMEOUT_MS = 1_800_000;
const STEP_TIMEOUT_MS = 600_000;

function findBuilder(): string | null {
  const hasMicromamba = spawnSync('micromamba', ['--version']).status === 0;
  if (hasProgram('buildah') && hasProgram('debootstrap') && hasMicromamba) return 'buildah';
  return spawnSync('docker', ['info']).status === 0 ? 'docker' : null;
}

const builder = whyNoMachines() === null ? findBuilder() : null;
const blocksIn = (anchor: string): string[] => commandsIn(`containers.md#${anchor}`);
const ordererNames = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `orderer${at + 1}`);

const standIns = '/run/checkout/test/dist/deploy/support/containers';
const natsHosts = [0, 1, 2].map((at) => `nats${at + 1} nats-${at}.nats-headless`).join(' ');

/** `variant` selects a deployment's block where the page has one for each. */
const deployments = [
  {
    name: 'Compose',
    variant: 0,
    count: 5,
    directory: 'deploy/compose',
    cluster: '/mnt/volume-cluster',
    manifest: 'compose.yaml',
    start: `docker compose run --rm init
      for name in nats1 ${ordererNames(5).join(' ')}; do docker compose up --detach $name; done`,
    createChannels: 'docker compose run --rm founding',
    genesis: 'mychannel.genesis',
    addOrderer: `sed -n '/^  orderer5:/,/ports/{s/5/6/g;p}' compose.yaml >service
      sed -i -e '/^services:/r service' -e 's/,orderer5$/&,orderer6/; s/orderers, "5"/orderers, "6"/' compose.yaml`,
    stopAdded: 'docker compose stop orderer6; mv original compose.yaml',
    defineChannel: `echo 'channel: later' >../../channels/later.yaml`,
  },
  {
    name: 'Kubernetes',
    variant: 1,
    count: 3,
    directory: 'deploy/kubernetes/overlays/development',
    cluster: 'cluster',
    manifest: 'kustomization.yaml',
    start: `cairn init --dir cluster --orderers 3 --channels-dir /mnt/channels
      (${blocksIn('connect-as-the-administrator')[2]}) >/mnt/forward.log 2>&1 &
      kubectl apply --server-side --kustomize .`,
    createChannels: 'kubectl create job found-channels --from cronjob/found-channels',
    genesis: 'cluster/channels/mychannel.genesis',
    addOrderer: `sed -i '/- cluster.*orderer3/{p;s/3/4/}; s/count: 3/count: 4/; s/,orderer3/&,orderer4/' kustomization.yaml`,
    stopAdded: 'mv original kustomization.yaml; kubectl apply --server-side --kustomize .',
    defineChannel: `echo 'channel: later' >cluster/channels/later.yaml
      sed -i '/audit.yaml/{p;s/audit/later/}' kustomization.yaml
      kubectl apply --server-side --kustomize .`,
  },
].filter(({ name }) => name === 'Compose' || hasProgram('kubectl'));

describe.runIf(builder !== null)('the image', { timeout: STEP_TIMEOUT_MS }, () => {
  let built: GuardedDirectory | undefined;
  let image = process.env.TEST_IMAGE ?? '';

  beforeAll(async () => {
    if (image !== '') return;
    built = makeGuardedDirectory('cairn-image-');
    image = built.path;
    const script = join(checkout, 'test', 'deploy', 'support', 'build-image.sh');
    // The namespace keeps an interrupted build from leaving mounts behind.
    await promisify(execFile)('unshare', ['--mount', script, builder!, image]);
  }, BUILD_TIMEOUT_MS);
  afterAll(() => built?.remove(), STEP_TIMEOUT_MS);

  test('has an unprivileged user, its ports and a health check', () => {
    expect(JSON.parse(readFileSync(join(image, 'config.json'), 'utf8'))).toMatchObject({
      User: '1000:1000',
      ExposedPorts: { '8080/tcp': {}, '9100/tcp': {} },
      Healthcheck: { Test: ['CMD', 'node', '/opt/cairn/health.js'] },
    });
  });

  test('contains no sources, tests or build tools', () => {
    const wanted = ['packages/orderer/dist/index.js', 'channels/mychannel.yaml', 'health.js'];
    const sources = ['packages/orderer/src', 'packages/orderer/test'];
    const all = [...wanted, ...sources, 'node_modules/typescript', 'node_modules/vitest'];
    expect(all.filter((path) => existsSync(join(image, 'root/opt/cairn', path)))).toEqual(wanted);
  });

  describe.each(deployments)('on $name', (deployment) => {
    const { variant, count, cluster } = deployment;
    const added = `orderer${count + 1}`;
    const own = (anchor: string): string => blocksIn(anchor)[variant]!;
    const mountedImage = '/run/package/root';
    const prelude = `cd /mnt/${deployment.directory}
      export REAL_KUBECTL=${kubectl.replace(join(checkout, '/'), '/run/checkout/')}
      docker() { node ${standIns}/docker.js "$@"; }
      kubectl() { node ${standIns}/kubectl.js "$@"; }
      cairn() { node ${mountedImage}/opt/cairn/bin/cairn "$@"; }
      ${own('connect-as-the-administrator')}${own('stop-an-orderer-for-maintenance')}`;
    let machines: Machines;
    let firstBlock: number;

    /** Runs the steps in one shell. `set -e` alone would miss a failure before `&&`. */
    async function follow(...steps: (string | undefined)[]): Promise<string> {
      const script = steps
        .map((step) => `${step}\n[ $? = 0 ]\n`)
        .join('')
        .replaceAll('orderer6', added);
      const { exitCode, output } = await machines.run(
        'administrator',
        `set -e\n${prelude}${script}`,
      );
      const logs = exitCode === 0 ? null : await machines.run('nats', 'tail -n 8 /mnt/*.log');
      expect(exitCode, [script, output, logs?.output].join('\n')).toBe(0);
      return output;
    }

    const waitFor = (path: string) => (name: string) =>
      `until curl -fso /dev/null http://${name}:9100/${path}; do ssh ${name} kill -0 $(cat /mnt/${name}.pid); sleep 0.3; done`;
    const [untilStarted, untilReady] = [waitFor('metrics'), waitFor('readyz')];

    const expectVoters = (channel: string, voters: number) =>
      expect
        .poll(() => follow(`cairn status -c ${channel} || true`), { timeout: 60_000 })
        .toContain(`${voters} of ${voters} voters up`);

    const submitFirst = async () =>
      JSON.parse(
        await follow('cairn submit -c mychannel --id payment-17 --json hello 2>/dev/null'),
      );

    /** A resubmission returns the original receipt only if the ledger still has the transaction. */
    async function expectRecovered(): Promise<void> {
      await follow(untilReady('orderer3'), 'cairn submit -c mychannel more');
      await expectVoters('mychannel', count);
      expect(await submitFirst()).toMatchObject({ block: firstBlock });
    }

    beforeAll(async () => {
      const names = [...ordererNames(count + 1), 'nats', 'administrator'];
      machines = await startMachines(names, image);
      const addAliases = `hosts=$(sed 's/ nats$/& ${natsHosts}/' /etc/hosts); echo "$hosts" >/etc/hosts`;
      for (const name of names) await machines.run(name, addAliases);
      const copy = 'tar -C /run/checkout -c --exclude cluster --exclude backups deploy channels';
      await machines.run('administrator', `${copy} | tar -C /mnt -x`);
      const orderers = ordererNames(count);
      await follow(
        deployment.start,
        ...orderers.map(untilStarted),
        deployment.createChannels,
        ...orderers.map(untilReady),
      );
      firstBlock = (await submitFirst()).block;
    }, STEP_TIMEOUT_MS);
    afterAll(() => machines?.close());

    test('orderers run unprivileged, with a read-only root and read-only keys', async () => {
      const output = await follow(
        'ssh orderer1 "cd /proc/$(cat /mnt/orderer1.pid) && cat status mounts"',
      );
      expect(output).toMatch(/^Uid:\t1000\t/m);
      expect(output).toMatch(/^CapBnd:\t0+$/m);
      expect(output).toMatch(/^image \/ overlay ro,/m);
      expect(output).toMatch(/ \/etc\/cairn(\/keys\/signing\.nk)? \w+ ro,/);
      expect(output).not.toMatch(/ \/etc\/cairn\S* \w+ rw,/);
    });

    test('an orderer passes the health check, and accepts a transaction over HTTP', async () => {
      const check = 'chroot --userspec 1000:1000 /proc/$pid/root node /opt/cairn/health.js $pid';
      const url = 'http://127.0.0.1:8080/v1/channels/mychannel/transactions';
      await follow('pid=$(cat /mnt/orderer1.pid)', `ssh orderer1 ${check}`);
      expect(await follow(`ssh orderer1 curl -sS --data hello ${url}`)).toContain('"block":');
    });

    test('the saved genesis block verifies the ledger', async () => {
      await follow(
        own('save-the-genesis-blocks'),
        `install -m 644 ${deployment.genesis} ${cluster}/saved`,
      );
      const saved = `${variant === 0 ? '/etc/cairn' : cluster}/saved`;
      expect(await follow(`cairn verify -c mychannel --genesis ${saved}`)).toContain('✓');
    });

    test('a new user submits to a new channel', async () => {
      await follow(
        own('add-a-user'),
        own('create-a-channel'),
        'cairn submit -c payments --user billing hello',
      );
      await expectVoters('payments', count);
    });

    test('a key rotation finishes despite the read-only keys, and destroys the old seed', async () => {
      const blocks = blocksIn('rotate-a-signing-key');
      const oldSeed = (await follow(`cat ${cluster}/keys/orderer3.signing.nk`)).trim();
      const output = await follow(
        blocks[0],
        blocks[1 + variant],
        untilStarted('orderer3'),
        blocks[3],
      );
      const [, key] = /The signing key is (U\w+)/.exec(output)!;
      expect(output).toContain(`orderer3 signs with ${key}`);
      expect(await follow(`cat ${cluster}/keys/*`)).not.toContain(oldSeed);
      await expectRecovered();
    });

    test('an orderer with a new volume catches up', async () => {
      const rename = variant === 0 ? 'sed -i s/data3/data3b/ compose.yaml' : ':';
      await follow(
        'stop_orderer 3',
        "run_on_volume 3 'touch /var/lib/cairn/old-volume'",
        rename,
        own('replace-a-lost-volume'),
      );
      await expectRecovered();
      expect(
        await follow('ssh orderer3 chroot /proc/$(cat /mnt/orderer3.pid)/root ls /var/lib/cairn'),
      ).not.toContain('old-volume');
    });

    test('a downloaded backup can be restored', async () => {
      await follow('install -d -o 1000 backups', own('back-up-an-orderer'));
      if (variant === 0) {
        const exported = await follow(own('back-up-the-keys'), 'tar -tf cluster.tar');
        expect(exported).toContain('keys/admin.signing.nk');
        expect(exported).not.toMatch(/orderer\d\.signing\.nk/);
      }
      const output = await follow(
        'cairn submit -c mychannel newer',
        'stop_orderer 3',
        'backup=$(echo backups/*Z)',
        own('restore-a-backup'),
      );
      expect(output).toContain('Restored the backup');
      await expectRecovered();
    });

    test('an added orderer also votes in the channels that the deployment creates later', async () => {
      const blocks = blocksIn('add-an-orderer');
      await follow(
        `cp ${deployment.manifest} original`,
        blocks[0],
        deployment.addOrderer,
        blocks[1 + variant],
        untilStarted(added),
        blocks[3],
      );
      await expectVoters('mychannel', count + 1);
      await follow(
        deployment.defineChannel,
        deployment.createChannels,
        own('save-the-genesis-blocks'),
        `test -s ${cluster}/channels/later.genesis`,
      );
      await expectVoters('later', count + 1);
    });

    test('the added orderer can be removed', async () => {
      const [leave, remove] = blocksIn('remove-an-orderer');
      expect(await follow(leave, deployment.stopAdded, remove)).toContain(
        `${added} is no longer in the cluster`,
      );
      await expectRecovered();
    });

    if (variant === 0) {
      test('a lost host is replaced from a backup and the exported keys', async () => {
        const [importKeys, recover, replace, add] = blocksIn('replace-a-lost-compose-host');
        const orderers = ordererNames(count);
        await follow(
          'rm -rf backups cluster.tar orderer3.signing.nk; install -d -o 1000 backups',
          own('back-up-an-orderer'),
          own('back-up-the-keys'),
          ...orderers.map((name) => `docker compose stop ${name}`),
          'rm -r /mnt/volume-*',
          importKeys,
          // The stand-in does not start a service's dependencies.
          'docker compose run --rm init',
          'backup=$(echo backups/*Z)',
          own('restore-a-backup'),
          untilStarted('orderer3'),
          `${recover!.trim()} --yes`,
          replace,
          ...orderers.map(untilStarted),
          add,
          'docker compose run --rm init',
          deployment.createChannels,
        );
        await expectRecovered();
      });
    }
  });
});
