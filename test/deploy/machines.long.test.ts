/**
 * Runs the manual's commands for self-managed machines: three machines with an orderer and a NATS
 * server each, and one for the administrator.
 */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { hasProgram } from '../support/programs.ts';
import { until } from '../support/until.ts';
import { type Machines, startMachines, whyNoMachines } from './support/machines.ts';

const obstacle = whyNoMachines();
const hasPrometheus = hasProgram('Prometheus');
const orderers = ['orderer1', 'orderer2', 'orderer3'];
const administrator = 'administrator';

/** Returns a page's shell blocks between this text and the next section. */
function commandsAfter(page: string, text: string): string[] {
  const markdown = readFileSync(join(checkout, 'docs', page), 'utf8');
  const [, rest] = markdown.split(`\n${text}`);
  if (rest === undefined) throw new Error(`${page} has no line that begins with "${text}".`);
  const [section = ''] = rest.split('\n## ');
  return [...section.matchAll(/^```sh\n([\s\S]*?)^```$/gm)].map(([, commands = '']) => commands);
}

const [keys, addresses, start, channels = '', destroySeeds, user, prometheus] = commandsAfter(
  'operations/deploy.md',
  '## Machines',
);
const [copyTokens, secureApi] = commandsAfter('operations/deploy.md', '### On machines');
const [upgrade, upgradeNats] = commandsAfter('operations/upgrade.md', '### Machines');
const [, rotateKey] = commandsAfter('operations/maintain.md', '## Rotate a signing key');
const [replaceDisk] = commandsAfter('operations/recover.md', '## Replace a failed disk');
const [moveData] = commandsAfter('operations/maintain.md', '## Move an orderer');
const [fetchCopy, putBack] = commandsAfter('operations/recover.md', '### Back up a remote orderer');
/**
 * The manual's exported variables. A reader stays in one shell, but the test runs each code block
 * in a new shell, so it repeats the exports.
 */
const variables = channels.match(/^export .*$/gm)?.join('\n');

/** Submits until /tmp/over exists, and stops at the first error. */
const trickle = `
import { existsSync } from 'node:fs';
import { connect } from '/opt/cairn/packages/client/dist/index.js';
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
    let machines: Machines;
    beforeAll(async () => {
      machines = await startMachines([...orderers, administrator]);
    });
    afterAll(() => machines?.close());

    async function administer(commands: string | undefined): Promise<string> {
      const script = `set -e\n${variables}\n${commands}`;
      const { exitCode, output } = await machines.run(administrator, script);
      const logs = exitCode === 0 ? [] : await Promise.all(orderers.map(logsOf));
      expect(exitCode, [commands, output, ...logs].join('\n')).toBe(0);
      return output;
    }

    async function logsOf(name: string): Promise<string> {
      const { output } = await machines.run(name, 'tail -n 15 /var/log/*@*.log /var/log/nats*.log');
      return `── ${name}\n${output}`;
    }

    const untilWell = () =>
      until('all members vote and have all blocks', async () => {
        const { exitCode, output } = await machines.run(
          administrator,
          `${variables}\ncairn status`,
        );
        return exitCode === 0 && output.match(/3 of 3 voters up, 2 needed$/gm)?.length === 2;
      });

    test('the documented commands start a cluster', async () => {
      for (const commands of [keys, addresses, start]) await administer(commands);
      // Prometheus keeps scraping until the tests end.
      if (hasPrometheus) void machines.run(administrator, `${prometheus}`);
      // The members of a new channel may split the vote repeatedly, so the status can fail at
      // first.
      await administer(channels.replace(/^cairn status$/m, ''));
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

    test.skipIf(!hasPrometheus)(
      'Prometheus on another machine finds every orderer by name',
      async () => {
        const request = 'curl -s "http://127.0.0.1:9090/api/v1/query?query=up"';
        await until('all orderers are scraped', async () => {
          const { output } = await machines.run(administrator, request);
          return orderers.every((name) =>
            new RegExp(`"instance":"${name}"[^}]*},"value":\\[[^\\]]*"1"\\]`).test(output),
          );
        });
      },
    );

    test('a new user is added on all NATS servers, even after their certificates were renewed', async () => {
      const renew = keys?.match(/^openssl [^\n]*\n[^\n]*CN=nats (?:[^\n]*\\\n)*[^\n]*/m)?.[0];
      expect(renew).toContain('cluster/tls/nats.key');
      const send = `tar -C cluster -c tls/nats.pem tls/nats.key |
        ssh root@$name 'tar -C /etc/cairn -x --no-same-owner'`;
      await administer(`${renew}\nfor name in ${orderers.join(' ')}; do ${send}; done`);
      expect(await administer(user)).toContain('Added user billing');
    });

    test('a backup is fetched, verified and restored', async () => {
      expect(await administer(fetchCopy)).toMatch(/mychannel: [\d,]+ blocks verified/);
      await administer(putBack);
      await untilWell();
    });

    test('the REST API gets HTTPS, tokens and an access log', async () => {
      await administer(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes \
        -subj /CN=ledger -addext subjectAltName=DNS:ledger.example.com -keyout key -out chain
        cat chain key > https.pem`);
      await administer(`${copyTokens}\n${secureApi}`);
      const submit = `curl -s -o /dev/null -w '%{http_code}' --cacert chain --data hello \
        --connect-to ::orderer2:8080 https://ledger.example.com/v1/channels/mychannel/transactions`;
      expect(await administer(submit)).toBe('401');
      const token = '-H "Authorization: Bearer $(cat cluster/keys/shop.token)"';
      expect(await administer(`${submit} ${token}`)).toBe('200');
      await expect
        .poll(() => administer('ssh root@orderer2 cat /var/log/cairn/access.log'))
        .toMatch(/"user":"shop".*"outcome":"committed"/);
    });

    test("doctor reports a file that root can read, but the orderer's user cannot", async () => {
      const doctor = '/opt/cairn/packages/cli/bin/cairn.js doctor';
      const check = `${doctor} --json --config /etc/cairn/orderers/orderer2.yaml`;
      expect((await machines.run('orderer2', check)).output).not.toContain('cannot use');
      const { output } = await machines.run('orderer2', `chmod 600 /etc/cairn/https.pem; ${check}`);
      expect(output).toMatch(/https\.pem .*the user cairn may not read it/);
    });
  },
);
