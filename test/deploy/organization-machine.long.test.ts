/** Follows the manual to deploy three organizations on machines, and to rebuild a lost machine. */
import { expect, onTestFinished, test } from 'vitest';
import { administrator, Deployment, PACKAGE, STEP_TIMEOUT_MS } from './support/deployment.ts';
import { whyNoMachines } from './support/machines.ts';
import { commandsIn } from './support/manual.ts';

const organizations = ['acme', 'globex', 'initech'];
const guide = (anchor: string) => commandsIn(`../guides/organizations.md#${anchor}`);

const variablesOf = (name: string) => `mkdir -p ${name}; cp ${PACKAGE} ${name}; cd ${name}
export ORG=${name} HOST=${name}-host PORT=6222 CAIRN_DIR=$PWD/cluster
`;
const addOthers = `cairn organization add ${organizations.map((it) => `../${it}/${it}.yaml`).join(' ')}\n`;
const propose = `echo 'channel: trade' > trade.yaml
until cairn channel create -f trade.yaml --out ../trade.genesis; do sleep 1; done
`;

test.skipIf(whyNoMachines() !== null)(
  'an organization rebuilds its machine from its backup and its offline seed',
  { timeout: STEP_TIMEOUT_MS },
  async () => {
    const deployment = await Deployment.boot(organizations.map((name) => `${name}-host`));
    onTestFinished(() => deployment.close());
    const as = (name: string, ...steps: string[]) =>
      deployment.run(administrator, [variablesOf(name), ...steps].join(''));
    const asEach = (...steps: string[]) =>
      Promise.all(organizations.map((name) => as(name, ...steps)));
    const [backUp, restore] = guide('replace-a-lost-machine');

    await asEach(guide('set-up-each-organization')[1]!);
    const outputs: string[] = [];
    for (const name of organizations)
      outputs.push(await as(name, addOthers, ...guide('use-your-own-nats-servers')));
    expect(outputs.map((it) => it.match(/(?<=no route to )\w+(?= yet)/g))).toEqual([
      ['globex', 'initech'],
      ['initech'],
      null,
    ]);
    await asEach(...guide('store-your-seeds-offline'));
    await as('acme', propose);
    await asEach('cairn channel join -f ../trade.genesis --yes\n');
    await as('globex', 'cairn submit -c trade before\ncairn deploy\n', backUp!, 'rm -r cluster\n');

    await deployment.machines.replace('globex-host');
    await as('globex', restore!.split('cairn up')[0]!, ...guide('rebuild-a-machine'));

    await as('globex', 'until cairn status | grep "3 of 3 voters up"; do sleep 1; done\n');
    // The quorum now needs the rebuilt orderer.
    await deployment.run('acme-host', 'systemctl stop cairn@acme-1');
    await as('globex', 'cairn submit -c trade after\n');
    expect(await as('globex', 'ls cluster/keys\n')).not.toContain('globex-1.signing.nk');
  },
);
