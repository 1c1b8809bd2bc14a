/**
 * Adopts a cluster that was installed by hand with release 0.13, upgrades it through each later
 * release, and rolls it back by one.
 */
import { expect, onTestFinished, test } from 'vitest';
import { earlierMinorReleases } from '../releases/support.ts';
import { Deployment, expectCleanDoctor, STEP_TIMEOUT_MS } from './support/deployment.ts';
import { whyNoMachines } from './support/machines.ts';
import { commandsIn } from './support/manual.ts';
import { expectReceiptsToHold, writeDuring } from './support/writer.ts';

const orderers = ['orderer1', 'orderer2', 'orderer3'];
const versions = earlierMinorReleases.slice(earlierMinorReleases.indexOf('0.13.0'));
const packages = versions.map((version) => `/run/package/released-${version}.tgz`);
const [released, ...intermediate] = packages;

// These scripts come from the manual of release 0.13.
const installMachine = `npm install --global --prefix /usr/local ${released}
ln -sfT /usr/local/lib/node_modules/@cairn/cli /opt/cairn
install -d /etc/cairn /etc/cairn/nats
install -m 644 /opt/cairn/deploy/nats/*.conf /etc/cairn
install -m 644 /opt/cairn/deploy/systemd/*.service /etc/systemd/system
install -D -m 644 /opt/cairn/deploy/systemd/sysusers.conf /usr/lib/sysusers.d/cairn.conf
systemd-sysusers
systemctl daemon-reload`;
const oldShell = `PATH=$PWD/old/bin:$PATH
export CAIRN_DIR=$PWD/cluster CAIRN_USER=client CAIRN_NATS_TLS_CA_FILE=$PWD/cluster/tls/ca.pem
export CAIRN_NATS_URL=tls://orderer1:4222,tls://orderer2:4222,tls://orderer3:4222
`;
const installCluster = `npm install --global --prefix old ${released}
${oldShell}cairn init --dir cluster --orderers 3
mkdir cluster/tls
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 \
  -subj /CN=cairn-ca -keyout cluster/tls/ca.key -out cluster/tls/ca.pem
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 825 \
  -subj /CN=nats -keyout cluster/tls/nats.key -out cluster/tls/nats.pem \
  -CA cluster/tls/ca.pem -CAkey cluster/tls/ca.key \
  -addext subjectAltName=DNS:orderer1,DNS:orderer2,DNS:orderer3 -addext basicConstraints=CA:FALSE
cat > cluster/cairn.env <<'END'
NATS_ROUTES=[nats://orderer1:6222,nats://orderer2:6222,nats://orderer3:6222]
CAIRN_NATS_SERVERS=tls://orderer1:4222,tls://orderer2:4222,tls://orderer3:4222
CAIRN_NATS_TLS_CA_FILE=/etc/cairn/tls/ca.pem
CAIRN_OPERATIONS_HOST=0.0.0.0
CAIRN_HOSTS=orderer1,orderer2,orderer3
END
for name in ${orderers.join(' ')}; do
  (cd cluster && tar -c cairn.env nats/users.conf tls/ca.pem tls/nats.pem tls/nats.key \
    orderers/$name.* keys/$name.nk keys/$name.signing.nk) | ssh root@$name tar -C /etc/cairn -x --no-same-owner
  ssh root@$name "systemctl enable nats-server cairn@$name && systemctl restart nats-server cairn@$name"
done
for name in ${orderers.join(' ')}; do
  until curl -fsS -o /dev/null http://$name:9100/metrics; do sleep 1; done
done
cairn channel create -f cluster/channels --skip-removed
shred -u cluster/keys/orderer?.signing.nk`;

test.skipIf(whyNoMachines() !== null)(
  'a deployment of release 0.13 keeps its keys and its old commands, and orders throughout',
  { timeout: 2 * STEP_TIMEOUT_MS },
  async ({ skip }) => {
    const deployment = await Deployment.boot(orderers, { versions, skip });
    onTestFinished(() => deployment.close());
    const onEach = (script: string) =>
      Promise.all(orderers.map((it) => deployment.run(it, script)));
    const keys = () => onEach('cat /etc/cairn/keys/* /etc/cairn/tls/*');
    // An installed version does not show which code the processes run.
    const code = () =>
      onEach(`root=$(grep -o -m 1 '/.*/@cairn/cli' /proc/$(pgrep -u cairn -o)/maps)
        ls $root/packages/cli/dist/bundle | sha256sum`);
    const during = (label: string, work: () => Promise<unknown>) =>
      writeDuring(deployment, { label, channels: ['mychannel'] }, work);
    await onEach(installMachine);
    await deployment.administer(installCluster);
    const keysBefore = await keys();
    let previousCode: string[] = [];

    const [init, deploy] = commandsIn('deploy.md#adopt-an-existing-deployment')[0]!.split('\n');
    expect(await deployment.administer(init)).toContain('accepts anonymous requests');
    const receipts = await during('adoption', async () => {
      const processes = await deployment.processIds(orderers);
      await deployment.administer('cairn deploy');
      expect(await deployment.processIds(orderers)).toEqual(processes);
      expect((await deployment.attempt(deploy!)).output).toContain(
        'Deploy each release in between',
      );
      for (const each of intermediate)
        await deployment.administer(`cairn deploy --package ${each}`);
      previousCode = await code();
      expectCleanDoctor(await deployment.administer(deploy));
    });
    expect(await keys()).toEqual(keysBefore);
    for (const each of await code()) expect(previousCode).not.toContain(each);
    await deployment.administer(`${oldShell}cairn submit -c mychannel 'from the old shell'
      ssh root@orderer1 cairn doctor --config /etc/cairn/orderers/orderer1.yaml
      ssh root@orderer1 curl -fsS 127.0.0.1:8080/v1/channels`);

    const rollBack = () => deployment.administer(`cairn deploy --package ${packages.at(-1)}`);
    receipts.push(...(await during('rollback', rollBack)));
    expect(await code()).toEqual(previousCode);
    const upgrade = () => deployment.administer(commandsIn('upgrade.md#machines')[0]);
    receipts.push(...(await during('upgrade', upgrade)));
    for (const each of await code()) expect(previousCode).not.toContain(each);
    await expectReceiptsToHold(deployment, receipts);
  },
);
