/**
 * Runs the manual's commands for self-managed machines: three machines with an orderer and a NATS
 * server each, and one for the administrator.
 */

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { hasProgram } from '../support/programs.ts';
import { until } from '../support/until.ts';
import {
  administrator,
  Deployment,
  expectCleanDoctor,
  orderers,
  STEP_TIMEOUT_MS,
} from './support/deployment.ts';
import { type Machines, whyNoMachines } from './support/machines.ts';
import { commandsIn, stepsIn } from './support/manual.ts';

vi.setConfig({ testTimeout: STEP_TIMEOUT_MS, hookTimeout: STEP_TIMEOUT_MS });

const obstacle = whyNoMachines();
const hasPrometheus = hasProgram('Prometheus');

const [installPackage] = commandsIn('deploy.md#install-the-software');
const [keys] = commandsIn('deploy.md#generate-keys-and-certificates');
const [destroySeeds] = commandsIn('deploy.md#destroy-the-local-signing-seeds');
const [updateUsers] = commandsIn('deploy.md#update-the-nats-users');
const [upgrade, upgradeNats] = commandsIn('upgrade.md#machines');
const [leaveCheckout] = commandsIn('upgrade.md#switch-from-a-checkout-to-the-package');
const [, rotateKey] = commandsIn('maintain.md#rotate-a-signing-key');
const [replaceDisk] = commandsIn('recover.md#replace-a-failed-disk');
const [moveData] = commandsIn('maintain.md#move-an-orderer');
const [fetchCopy, uploadAndStop, putBack] = commandsIn('backup.md#back-up-a-remote-orderer');

/** Submits until /tmp/over exists, and stops at the first error. */
const trickle = `
import { existsSync } from 'node:fs';
import { connect } from '/run/checkout/packages/client/dist/index.js';
const client = await connect();
const channel = client.channel('mychannel');
let count = 0;
for (; !existsSync('/tmp/over'); count++) {
  await channel.submit('during the upgrade ' + count);
  await new Promise((resolve) => setTimeout(resolve, 20));
}
await client.close();
console.log(count);
`;

describe.skipIf(obstacle !== null)(
  `three machines and the administrator's${obstacle === null ? '' : ` (${obstacle})`}`,
  () => {
    let deployment: Deployment;
    let machines: Machines;
    beforeAll(async () => {
      deployment = await Deployment.boot([...orderers, 'orderer6']);
      machines = deployment.machines;
    });
    afterAll(() => deployment?.close());

    const administer = (commands: string | undefined) => deployment.administer(commands);
    const untilWell = () => deployment.untilAtFullStrength(['audit', 'mychannel']);

    test('the documented commands start a cluster from the package', async () => {
      await deployment.deploy();
      await untilWell();
      expect(await administer('cairn status')).toContain('3 of 3 orderers up');
    });

    test("each signing seed exists only on its orderer's machine", async () => {
      await administer(destroySeeds);
      const left = await administer('ls cluster/keys | grep signing');
      expect(left.trim().split('\n')).toEqual([
        ...['admin.signing.nk', 'admin.spare.signing.nk', 'client.signing.nk'],
      ]);
      const { output } = await machines.run('orderer2', 'find /etc/cairn -name "*.nk" | sort');
      expect(output.trim().split('\n')).toEqual([
        ...['/etc/cairn/keys/orderer2.nk', '/etc/cairn/keys/orderer2.signing.nk'],
      ]);
    });

    test('the ports are reachable as documented', async () => {
      const { output } = await machines.run(
        'orderer1',
        'ss --listening --tcp --numeric --no-header',
      );
      const open = output.split('\n').flatMap((line) => line.split(/\s+/).slice(3, 4));
      expect(open.sort()).toEqual([
        ...['*:4222', '*:6222', '0.0.0.0:9100', '127.0.0.1:8080', '127.0.0.1:8222'],
      ]);
    });

    test('another machine without credentials is rejected on every protected port', async () => {
      const attempt = (script: string) => machines.run(administrator, script);
      const nats = '--server tls://orderer1:4222 --tls-ca-file cluster/tls/ca.pem';
      const submitted = await attempt(`cairn submit -c mychannel no --dir /tmp/empty ${nats}`);
      expect(submitted.output).toContain('without a login');
      await attempt('curl --max-time 5 --cacert cluster/tls/ca.pem https://orderer1:6222');
      await until('the route is rejected', async () => {
        const { output } = await machines.run('orderer1', 'cat /var/log/nats*.log');
        return /TLS route handshake error.*client didn't provide a certificate/.test(output);
      });
      const connectionRefused = { exitCode: 7 };
      for (const port of [8080, 8222]) {
        expect(await attempt(`curl http://orderer1:${port}`)).toMatchObject(connectionRefused);
      }
    });

    test('the upgrade loop causes no rejected transaction', async () => {
      const submitting = administer(`node --input-type=module - <<'END'${trickle}END`);
      await administer(upgrade);
      await administer('touch /tmp/over');
      expect(Number(await submitting)).toBeGreaterThan(20);
    });

    test('the units also run a checkout, which the package can then replace', async () => {
      const restart = upgrade?.replace(orderers.join(' '), 'orderer2');
      const loadedFiles = 'cat /proc/$(cat /run/cairn@orderer2.pid)/maps';
      const useCheckout = `rm -r /opt/cairn /usr/local/lib/node_modules/@cairn
        ln -s /run/checkout /opt/cairn
        ln -sf /opt/cairn/packages/cli/bin/cairn.js /usr/local/bin/cairn`;
      await deployment.run('orderer2', useCheckout);
      await administer(restart);
      expect(await deployment.run('orderer2', loadedFiles)).toContain('/run/checkout/');
      await deployment.run('orderer2', `${leaveCheckout}${installPackage}`);
      await administer(restart);
      expect(await deployment.run('orderer2', loadedFiles)).not.toContain('/run/checkout/');
    });

    test('an orderer rotates its signing key, and keeps its blocks', async () => {
      const seedFile = '/etc/cairn/keys/orderer3.signing.nk';
      const seed = (await machines.run('orderer3', `cat ${seedFile}`)).output.trim();
      const output = await administer(rotateKey);
      const [, key] = output.match(/The signing key is (U\w+)/) ?? [];
      expect(output).toMatch(`orderer3 signs with ${key}`);
      // No copy of the old seed remains.
      expect(await administer(`! grep -r ${seed} cluster`)).toBe('');
      const { exitCode } = await machines.run('orderer3', `! grep -r ${seed} /etc/cairn`);
      expect(exitCode).toBe(0);
      await untilWell();
    });

    test('a NATS server redirects its clients to the other servers before it stops', async () => {
      // Upgrade only one server, because each takes half a minute.
      const one = upgradeNats?.replace(orderers.join(' '), 'orderer1');
      expect(one).not.toBe(upgradeNats);
      await administer(one);
      await untilWell();
    });

    test('data moves to a larger disk', async () => {
      const here = moveData?.replaceAll('orderer5', 'orderer2');
      const { exitCode, output } = await machines.run(
        'orderer2',
        `set -e; mkdir /mnt/larger\n${here}`,
      );
      expect(exitCode, output).toBe(0);
      await untilWell();
    });

    test('an orderer regains its data and its vote on a new disk', async () => {
      const lose = 'systemctl stop cairn@orderer3 && rm -r /var/lib/cairn/orderer3';
      expect(await machines.run('orderer3', lose)).toMatchObject({ exitCode: 0 });
      expect(await administer(replaceDisk)).toContain('3 of 3 orderers up');
      await untilWell();
    });

    test.skipIf(!hasPrometheus)('Prometheus on another machine finds every orderer by name', () =>
      deployment.untilScraped(orderers),
    );

    test('a new user is added on all NATS servers, even after their certificates were renewed', async () => {
      const renew = keys?.match(/^openssl [^\n]*\n[^\n]*CN=nats (?:[^\n]*\\\n)*[^\n]*/m)?.[0];
      expect(renew).toContain('cluster/tls/nats.key');
      const send = `tar -C cluster -c tls/nats.pem tls/nats.key |
        ssh root@$name 'tar -C /etc/cairn -x --no-same-owner'`;
      await administer(`${renew}\nfor name in ${orderers.join(' ')}; do ${send}; done`);
      await administer(`cairn user add billing\n${updateUsers}`);
      await administer("cairn submit -c mychannel 'from billing' --user billing");
    });

    test('a backup is fetched, verified and restored', async () => {
      expect(await administer(fetchCopy)).toMatch(/and verified.*mychannel: [\d,]+ blocks/s);
      await administer(uploadAndStop);
      await administer(putBack);
      await untilWell();
    });

    test('the REST API gets HTTPS, tokens and an access log', async () => {
      await deployment.secureRestApi();
      await deployment.expectSecured('orderer2');
      await expect
        .poll(() => administer('ssh root@orderer2 cat /var/log/cairn/access.log'))
        .toMatch(/"user":"shop".*"outcome":"committed"/);
    });

    test('an added orderer votes, requires tokens over HTTPS, and is monitored', async () => {
      const all = [...orderers, 'orderer6'];
      await deployment.install('orderer6');
      const steps = stepsIn('maintain.md#add-an-orderer-on-a-new-machine');
      const output = await deployment.follow(
        steps.map((step) => step.replaceAll(orderers.join(' '), all.join(' '))),
      );
      expectCleanDoctor(output, all);
      expect(output).toMatch(/mychannel.*4 of 4 voters up/);
      await deployment.expectSecured('orderer6');
      if (hasPrometheus) await deployment.untilScraped(all);
    });

    test("doctor reports a file that root can read, but the orderer's user cannot", async () => {
      const check = 'cairn doctor --json --config /etc/cairn/orderers/orderer2.yaml';
      expect((await machines.run('orderer2', check)).output).not.toContain('cannot use');
      const { output } = await machines.run('orderer2', `chmod 600 /etc/cairn/https.pem; ${check}`);
      expect(output).toMatch(/https\.pem .*the user cairn may not read it/);
    });
  },
);
