/** Follows the manual to deploy three organizations on machines, and to rebuild a lost machine. */
import { expect, onTestFinished, test } from 'vitest';
import { administrator, Deployment, STEP_TIMEOUT_MS } from './support/deployment.ts';
import { whyNoMachines } from './support/machines.ts';
import { commandsIn } from './support/manual.ts';

const organizations = ['acme', 'globex', 'initech'];
const guide = (anchor: string) => commandsIn(`../guides/organizations.md#${anchor}`);
const start = [...guide('install-the-routes'), ...commandsIn('deploy.md#start-the-services')];

const variablesOf = (name: string) => `mkdir -p ${name} /mnt/offline; cd ${name}; names=${name}-1
export ORG=${name} HOST=$names PORT=6222 CAIRN_DIR=$PWD/cluster
`;
const connect = `export CAIRN_USER=$ORG-client CAIRN_NATS_URL=tls://$HOST:4222
export CAIRN_NATS_TLS_CA_FILE=$CAIRN_DIR/tls/ca.pem
`;
const configure = `for other in ${organizations.join(' ')}; do
  [ $other = $ORG ] || cairn organization add ../$other/$other.yaml
done
cat > cluster/cairn.env <<END
NATS_ROUTE_CA_FILE=/etc/cairn/nats/route-ca.pem
CAIRN_NATS_SERVERS=tls://$HOST:4222
CAIRN_NATS_TLS_CA_FILE=/etc/cairn/tls/ca.pem
CAIRN_OPERATIONS_HOST=0.0.0.0
CAIRN_HOSTS=$HOST
END
`;
const propose = `echo 'channel: trade' > trade.yaml
until cairn channel create -f trade.yaml --out ../trade.genesis; do sleep 1; done
`;

test.skipIf(whyNoMachines() !== null)(
  'an organization rebuilds its machine from its backup and its offline seed',
  { timeout: STEP_TIMEOUT_MS },
  async () => {
    const machines = organizations.map((name) => `${name}-1`);
    const deployment = await Deployment.boot(machines);
    onTestFinished(() => deployment.close());
    const as = (name: string, ...steps: string[]) =>
      deployment.follow([variablesOf(name), ...steps], { isCliConfigured: false });
    const asEach = (...steps: string[]) =>
      Promise.all(organizations.map((name) => as(name, ...steps)));
    const [backUp, restore] = guide('replace-a-lost-machine');

    for (const machine of [...machines, administrator]) await deployment.install(machine);
    await asEach(guide('set-up-each-organization')[1]!);
    await asEach(configure, ...start, ...guide('store-your-seeds-offline'));
    await as('acme', connect, propose);
    await asEach(connect, 'cairn channel join -f ../trade.genesis --yes\n');
    await as('globex', connect, 'cairn submit -c trade before\n', backUp!, 'rm -r cluster\n');

    await deployment.machines.replace('globex-1');
    await deployment.install('globex-1');
    const [fetchSeed, finish] = guide('rebuild-a-machine');
    await as('globex', restore!.split('cairn up')[0]!, fetchSeed!, ...start, finish!);

    const untilVoting = 'until cairn status | grep "3 of 3 voters up"; do sleep 1; done\n';
    await as('globex', connect, untilVoting);
    // The quorum now needs the rebuilt orderer.
    await deployment.run('acme-1', 'systemctl stop cairn@acme-1');
    await as('globex', connect, 'cairn submit -c trade after\n');
    expect(await as('globex', 'ls cluster/keys\n')).not.toContain('globex-1.signing.nk');
  },
);
