/** Installs and maintains a cluster with the manual's commands, on machines with systemd and sshd. */

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { once } from '../support/once.ts';
import { until } from '../support/until.ts';
import { Deployment, expectCleanDoctor, PACKAGE, STEP_TIMEOUT_MS } from './support/deployment.ts';
import { whyNoMachines } from './support/machines.ts';
import { commandsIn } from './support/manual.ts';
import { expectReceiptsToHold, type Receipt, writeDuring } from './support/writer.ts';

vi.setConfig({ testTimeout: STEP_TIMEOUT_MS, hookTimeout: STEP_TIMEOUT_MS });

const obstacle = whyNoMachines();
const hosts = ['ledger1', 'ledger2', 'ledger3'];
const channels = ['mychannel'];
const [init, deploy] = commandsIn('deploy.md#install-the-cluster')[0]!.split('\n');

describe.skipIf(obstacle !== null)(`machines${obstacle === null ? '' : ` (${obstacle})`}`, () => {
  let deployment: Deployment;
  const receipts: Receipt[] = [];
  beforeAll(async () => {
    deployment = await Deployment.boot([...hosts, 'ledger4']);
    // ledger2 is reached with sudo, and ledger3 through a jump host.
    await administer(`${init!.replace('ledger2', 'ubuntu@ledger2')}
      printf 'Host ledger3\\n  ProxyJump ledger4\\n' >>.ssh/config`);
  });
  afterAll(() => deployment?.close());

  const administer = (commands: string | undefined) => deployment.administer(commands);
  const during = async (label: string, work: () => Promise<unknown>) => {
    receipts.push(...(await writeDuring(deployment, { label, channels }, work)));
  };
  const expectFailure = async (commands: string, exitCode: number, message: RegExp) =>
    expect(await deployment.attempt(commands)).toEqual({
      exitCode,
      output: expect.stringMatching(message),
    });

  test('missing prerequisites are named, and no machine is changed', async () => {
    const hide =
      'for each in $(which -a nats-server | xargs realpath -s); do mv $each $each.off || :; done';
    await deployment.run('ledger2', hide);
    await deployment.run(
      'ledger3',
      `systemd-run --unit nats nats-server
      rm -f /usr/bin/node; mkdir .nvm; cp /run/nodejs/bin/node .nvm; ln -sf $PWD/.nvm/node /usr/local/bin`,
    );
    await until('the other server listens', async () =>
      (await deployment.run('ledger3', 'ss --listening --tcp --numeric')).includes(':4222'),
    );
    await expectFailure(
      deploy!,
      1,
      /No machine was changed.*ledger2\) needs nats-server.*\.nvm\/node, which its service cannot run.*disable --now nats\.service/s,
    );
    await deployment.run('ledger1', '[ ! -e /etc/cairn ] && [ ! -e /opt/cairn-releases ]');
    await deployment.run(
      'ledger3',
      'systemctl stop nats; rm -r .nvm; ln -sf /run/nodejs/bin/node /usr/local/bin',
    );
    await deployment.machines.replace('ledger2');
    const preview = await administer(`${deploy} --dry-run`);
    expect(preview).toMatch(/orderer3 \(ledger3\):.*generate a signing key.*mychannel would be/s);
    await deployment.run('ledger1', '[ ! -e /etc/cairn ]');
  });

  const install = once(async () => {
    expectCleanDoctor(await administer(deploy));
    expect(await administer('cairn status')).toContain('3 of 3 voters up');
    const before = await deployment.processIds(hosts);
    expect(await administer(deploy)).toContain('Nothing needed to change');
    expect(await deployment.processIds(hosts)).toEqual(before);
  });
  test('two commands install a cluster, and a second deployment changes nothing', install);

  const startPrometheus = once(async () => {
    await install();
    const start = commandsIn('deploy.md#start-prometheus')[0]!.trim();
    await administer(`${start} >prometheus.log 2>&1 &`);
    await deployment.untilScraped(['orderer1', 'orderer2', 'orderer3']);
  });
  test('Prometheus finds every orderer by name', startPrometheus);

  test('only the offline seed has left its machine, and no secret is in a log', async () => {
    await install();
    const seeds = await Promise.all(hosts.map((host) => deployment.seedOn(host)));
    expect((await administer('cat /mnt/offline/*')).trim()).toBe(seeds[0]);
    const tlsKeys = await Promise.all(
      hosts.map((host) => deployment.run(host, 'sed -n 2p /etc/cairn/tls/nats.key')),
    );
    expect(new Set(tlsKeys).size).toBe(hosts.length);
    const patterns = [...seeds, ...tlsKeys].map((secret) => `-e '${secret.trim()}'`).join(' ');
    await administer(`! grep -rF ${patterns} cluster`);
    // The log of sudo has the argument list of every script.
    const log = await deployment.run('ledger2', 'journalctl --no-pager --all');
    expect(log).toContain('COMMAND=');
    expect(log).not.toMatch(/SU[A-Z2-7]{56}|PRIVATE KEY|[A-Za-z0-9+/]{200}/);
  });

  test('every port is closed to a caller without credentials', async () => {
    await install();
    const listening = await deployment.run('ledger1', 'ss --listening --tcp --numeric --no-header');
    const open = listening.split('\n').flatMap((line) => line.split(/\s+/).slice(3, 4));
    expect(open.filter((address) => !address.endsWith(':22')).sort()).toEqual([
      ...['*:4222', '*:6222', '0.0.0.0:9100', '127.0.0.1:8080', '127.0.0.1:8222'],
    ]);
    const anonymous = "curl -s -o /dev/null -w '%{http_code}' http://127.0.0.1:8080/v1/channels";
    expect(await deployment.run('ledger1', anonymous)).toBe('401');
    const nats = '--server tls://ledger1:4222 --tls-ca-file cluster/tls/ca.pem';
    const { output } = await deployment.attempt(`cairn submit -c mychannel no --dir /tmp ${nats}`);
    expect(output).toContain('without a login');
    await deployment.attempt('curl --max-time 5 --cacert cluster/tls/ca.pem https://ledger1:6222');
    await until('the route is rejected', async () =>
      /TLS route handshake error.*client didn't provide a certificate/.test(
        await deployment.run('ledger1', 'journalctl -u nats-server'),
      ),
    );
  });

  const addBilling = once(async () => {
    await install();
    const processes = () =>
      Promise.all(['cairn@*', 'nats-server'].map((unit) => deployment.processIds(hosts, unit)));
    const before = await processes();
    await during('user', () => administer(commandsIn('deploy.md#apply-a-change')[0]));
    expect(await processes()).toEqual(before);
    for (const host of hosts)
      await administer(
        `cairn submit -c mychannel hello --user billing --server tls://${host}:4222`,
      );
  });
  test('a new user needs no restart', addBilling);

  const secureRestApi = once(async () => {
    await install();
    await deployment.createHttpsCertificate();
    const [commands] = commandsIn('deploy.md#on-machines');
    expect(commands).toContain('--https-cert-file');
    const servers = await deployment.processIds(hosts, 'nats-server');
    await during('https', () => administer(commands));
    expect(await deployment.processIds(hosts, 'nats-server')).toEqual(servers);
    await deployment.expectSecured('ledger2');
    await expect
      .poll(() => deployment.run('ledger2', 'cat /var/log/cairn/access.log'))
      .toMatch(/"user":"shop".*"outcome":"committed"/);
  });
  test('the REST API gets HTTPS, a token and an access log', secureRestApi);

  test('an environment file that release 0.14 deployed becomes private without a restart', async () => {
    await install();
    const processes = () =>
      Promise.all(['cairn@*', 'nats-server'].map((unit) => deployment.processIds(hosts, unit)));
    const before = await processes();
    await deployment.run('ledger1', 'chmod 644 /etc/cairn/cairn.env');
    await administer('cairn deploy');
    expect(await deployment.run('ledger1', 'stat -c %a /etc/cairn/cairn.env')).toBe('600\n');
    expect(await processes()).toEqual(before);
  });

  test('a file that a service would reject reaches no machine', async () => {
    await install();
    const checksums = () => deployment.run('ledger1', 'find /etc/cairn -type f | xargs sha256sum');
    const before = await checksums();
    await administer(`cp -a cluster damaged; echo '<<<<<<< HEAD' >>damaged/nats/users.conf
      echo CAIRN_HTTP_USERS_FILE=/typo >>damaged/cairn.env`);
    await expectFailure(
      'cairn deploy --dir damaged',
      1,
      /No machine was changed.*refer to \/typo.* \/etc\/cairn\/nats\/users\.conf:\d+/s,
    );
    expect(await checksums()).toBe(before);
  });

  test('a bad setting stops one orderer, and reaches no other machine', async () => {
    await install();
    await during('mistake', async () => {
      await administer(
        'cp cluster/cairn.env good.env; echo CAIRN_HTTP_ACCESS_LOG_FILE=/typo/log >>cluster/cairn.env',
      );
      for (let run = 0; run < 2; run++)
        await expectFailure('cairn deploy', 4, /cairn@orderer1 has stopped.*typo/);
      await deployment.run('ledger2', '! grep typo /etc/cairn/cairn.env');
      await administer('mv good.env cluster/cairn.env; cairn deploy');
    });
  });

  test('a package that crashes is reported with its own error', async () => {
    await install();
    const executable = '/opt/cairn/packages/cli/bin/cairn.js';
    await deployment.run(
      'ledger1',
      `cp ${executable} good.js; echo 'throw new Error("a broken build")' >${executable}`,
    );
    const { exitCode, output } = await deployment.attempt('cairn orderer restart orderer1');
    await deployment.run('ledger1', `cat good.js >${executable}`);
    await administer('cairn orderer start orderer1');
    expect([exitCode, output]).toEqual([4, expect.stringContaining('Error: a broken build.')]);
    expect(output).not.toContain('exit-code');
  });

  test('a configuration that NATS refuses to reload fails every deployment', async () => {
    await install();
    await administer(`cairn user add leaver; cairn deploy; cp cluster/keys/leaver.nk .
      cairn user remove leaver; cp cluster/nats/users.conf good.conf
      echo 'max_subscriptions: 100000' >>cluster/nats/users.conf`);
    const refusal = /may still admit its old users: .*not supported for MaxSubs/;
    for (let run = 0; run < 2; run++) await expectFailure('cairn deploy', 4, refusal);
    // Release 0.14 kept no record of a rejected reload.
    for (const host of hosts) await deployment.run(host, 'rm /run/cairn-deploy/pending-reload');
    await expectFailure('cairn deploy', 4, refusal);
    await administer('cp good.conf cluster/nats/users.conf; cairn deploy');
    for (const host of hosts)
      await administer(
        `! cairn submit -c mychannel no --nkey leaver.nk --server tls://${host}:4222`,
      );
  });

  test('an orderer that reads another list of REST users fails the deployment', async () => {
    await install();
    await deployment.run('ledger3', 'cp -p /etc/cairn/http-users.json /etc/cairn/copy.json');
    const setting = 'echo CAIRN_HTTP_USERS_FILE=/etc/cairn/copy.json >cluster/orderer3.env';
    await expectFailure(`${setting}; cairn deploy`, 4, /reads its users from .*copy\.json/);
    await administer('rm cluster/orderer3.env; cairn deploy');
  });

  test('wrong routes reach no NATS server, and fail a deployment that forces them', async () => {
    await install();
    const servers = await deployment.processIds(hosts, 'nats-server');
    await administer('cp cluster/cairn.env good.env; sed -i s/6222/6223/g cluster/cairn.env');
    await expectFailure('cairn deploy', 4, /cannot open a route to .*ledger2:6223 .*ECONNREFUSED/);
    // No certificate covers this address, unlike the name in capitals.
    const add = (host: string) =>
      `sed '/^NATS_ROUTES/s|]|,nats://${host}:6222]|' good.env >cluster/cairn.env`;
    await expectFailure(
      `${add('10.0.0.2:6222,nats://LEDGER3')}; cairn deploy`,
      4,
      /route to 10\.0\.0\.2:6222 \([^)]*\)\. Correct/,
    );
    expect(await deployment.processIds(hosts, 'nats-server')).toEqual(servers);
    // This restart does not wait for a route, but the check at the end does.
    await administer('sed s/6222/6223/g good.env >cluster/cairn.env');
    await expectFailure('cairn deploy --allow-downtime', 4, /has no route to ledger/);
    // The CLI may connect to the isolated server, where it cannot confirm a quorum.
    await administer('mv good.env cluster/cairn.env; cairn deploy --allow-downtime');
  });

  test('a setting that was edited on a machine is not lost unasked', async () => {
    await install();
    await deployment.run('ledger3', 'echo CAIRN_SITE=north >/etc/cairn/orderer3.env');
    await expectFailure('cairn deploy', 1, /orderer3\.env on .* would be lost \(line 1\)/);
    await administer('cairn deploy --overwrite');
    await deployment.run('ledger3', '[ ! -e /etc/cairn/orderer3.env ]');
  });

  test('an outdated copy of the cluster directory does not bring back a revoked user', async () => {
    await install();
    await administer(`cairn user add former; cairn deploy; cp -a cluster outdated
      cairn user remove former; cairn deploy`);
    // Failed attempts of release 0.14 advance the counter.
    await administer('echo 99 >outdated/revision');
    for (const command of [
      'deploy',
      'deploy --overwrite',
      'orderer rotate-key orderer1',
      'orderer stop orderer1',
    ]) {
      const advice = /newer copy of the cluster directory.*"cairn user remove former --dir/s;
      await expectFailure(`cairn ${command} --dir outdated`, 1, advice);
    }
    await deployment.run('ledger1', '! grep former /etc/cairn/nats/users.conf');
  });

  test('an orderer is stopped and started on its machine, but never at the cost of a quorum', async () => {
    await install();
    await during('stop', async () => {
      await administer('cairn orderer stop orderer1');
      await deployment.run('ledger1', '! systemctl is-active cairn@orderer1');
      await expectFailure('cairn orderer restart orderer2', 1, /would halt ordering/);
      await administer('cairn orderer start orderer1');
    });
    expect(await administer('cairn status')).toContain('3 of 3 voters up');
  });

  test('a machine of another cluster is refused', async () => {
    await install();
    const other = `cairn init --dir other --machines ledger1
      cairn deploy --dir other --package ${PACKAGE} --overwrite`;
    await expectFailure(other, 1, /belongs to another cluster/);
    await expectFailure(
      'cairn orderer add orderer9 --machine 10.0.0.2',
      1,
      /are the same machine.*keys or data of orderer2/s,
    );
    expect(await administer('cat cluster/*.json')).not.toContain('orderer9');
  });

  test('an orderer is not moved while its old copy could start again', async () => {
    await install();
    await administer('cairn orderer stop orderer3');
    await deployment.run(
      'ledger3',
      'systemctl stop nats-server; tar -C / -cf /mnt/keys.tar etc/cairn/keys',
    );
    await deployment.run('ledger4', 'tar -C / -xf /mnt/keys.tar');
    const { output } = await deployment.attempt('cairn orderer replace orderer3 --machine ledger4');
    await deployment.run('ledger4', 'rm -r /etc/cairn /mnt/keys.tar');
    await administer('cairn deploy');
    expect(output).toContain('orderer3 would start again at the next boot on ledger3');
  });

  test('a key is rotated on its machine, and no copy of the old seed remains', async () => {
    await install();
    const seed = await deployment.seedOn('ledger2');
    await during('rotation', async () => {
      expect(await administer('cairn orderer rotate-key orderer2')).toMatch(
        /orderer2 signs with U/,
      );
    });
    await deployment.run('ledger2', `! grep -r ${seed} /etc/cairn`);
    expect(await administer('cairn status')).toContain('3 of 3 voters up');
  });

  test('while a voter is down, no task stops another one', async () => {
    await addBilling();
    await deployment.machines.stop('ledger1');
    const before = await deployment.processIds(hosts.slice(1));
    await during('degraded', async () => {
      await expectFailure('cairn orderer rotate-key orderer3', 1, /would lose its quorum/);
      const refusal = /Cannot reach orderer1 \(ledger1\).*Stopping orderer2 would halt ordering/s;
      await expectFailure('cairn deploy --restart', 4, refusal);
      await administer('cairn orderer backup orderer2 --download degraded');
      await expectFailure('cairn orderer restore degraded/* orderer3 --force', 1, /would halt/);
      // A revocation must still reach the other machines.
      await expectFailure('cairn user remove billing; cairn deploy', 4, /Cannot reach orderer1/);
      await deployment.run('ledger2', '! grep billing /etc/cairn/nats/users.conf');
    });
    expect(await deployment.processIds(hosts.slice(1))).toEqual(before);
    await administer('echo CAIRN_LOG_LEVEL=warn >cluster/orderer3.env');
    await expectFailure('cairn deploy --allow-downtime', 4, /restarting cairn@orderer3/);
    await deployment.machines.start('ledger1');
    await deployment.untilAtFullStrength(3);
    await administer('cairn deploy');
    await deployment.run('ledger1', '! grep billing /etc/cairn/nats/users.conf');
  });

  test('certificates are renewed while ordering continues', async () => {
    await install();
    const certificates = () =>
      Promise.all(hosts.map((host) => deployment.run(host, 'cat /etc/cairn/tls/nats.pem')));
    const before = await certificates();
    await during('renewal', () => administer('cairn deploy --renew-certificates'));
    for (const certificate of await certificates()) expect(before).not.toContain(certificate);
  });

  test('an orderer regains its data and its vote on a new disk', async () => {
    await install();
    await deployment.run('ledger3', 'systemctl stop cairn@orderer3; rm -r /var/lib/cairn/orderer3');
    await during('disk', async () => {
      const status = await administer('cairn orderer start orderer3; cairn status');
      expect(status).toContain('3 of 3 voters up');
      expectCleanDoctor(await administer('cairn deploy'));
    });
    await deployment.untilAtFullStrength(3);
  });

  test('a backup is restored from a path that a shell would expand', async () => {
    await install();
    const path = `'./-a $(touch owned) "b'\\''c"'`;
    await administer(`${commandsIn('backup.md#back-up-a-remote-orderer')[0]}mv backups/* ${path}`);
    await during('restore', async () => {
      await expectFailure(`cairn orderer restore ${path} orderer3`, 1, /already has data/);
      const restore = `cairn orderer restore ${path} orderer3 --force; [ ! -e owned ]`;
      expect(await administer(`${restore}; cairn status`)).toMatch(/and votes.*3 of 3 voters up/s);
    });
    await deployment.run('ledger3', 'ls /var/lib/cairn/orderer3/replaced-*.mdb; [ ! -e /owned ]');
    await deployment.untilAtFullStrength(3);
  });

  test('one command adds a voter, which is secured and monitored, and runs no NATS server', async () => {
    await startPrometheus();
    await secureRestApi();
    const [add] = commandsIn('maintain.md#add-an-orderer-on-a-new-machine');
    expect(add).toContain('cairn orderer add orderer4 --machine ledger4 --all');
    const before = await deployment.processIds(hosts);
    await during('addition', () => administer(add));
    expect(await deployment.processIds(hosts)).toEqual(before);
    expect(await administer('cairn status')).toContain('4 of 4 voters up');
    await deployment.expectSecured('ledger4');
    await deployment.run('ledger4', '[ ! -e /etc/cairn/tls/nats.key ] && ! pgrep nats-server');
    await deployment.untilScraped([1, 2, 3, 4].map((at) => `orderer${at}`));
  });

  test('every receipt holds, and no orderer has reported a forgery', async () => {
    await startPrometheus();
    await during('last', async () => {});
    await expectReceiptsToHold(deployment, receipts);
    expectCleanDoctor(await administer('cairn deploy'));
    const alerts = 'max_over_time(ALERTS{alertname="CairnForgedMessages"}[1h])';
    expect(await deployment.query(alerts)).toEqual([]);
  });
});
