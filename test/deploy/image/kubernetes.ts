/** Runs the `development` overlay on simulated machines, with a stand-in for `kubectl`. */
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import { once } from '../../support/once.ts';
import { kubectl } from '../../support/programs.ts';
import { type Machines, startMachines } from '../support/machines.ts';
import { commandsIn } from '../support/manual.ts';
import { imageDirectory } from './build.ts';
import {
  Administrator,
  blocksIn,
  SHOW_ERRORS,
  STEP_TIMEOUT_MS,
  testProcedures,
} from './procedures.ts';

const numbers = [1, 2, 3];
const apply = 'kubectl apply --server-side --kustomize .';
const natsHosts = [0, 1, 2].map((at) => `nats-${at}.nats-headless`).join(' ');

const imageRoot = '/run/package/root';

const prelude = `cd /mnt/deploy/kubernetes/overlays/development
  export REAL_KUBECTL=${kubectl.replace(join(checkout, '/'), '/run/checkout/')}
  kubectl() { node /run/checkout/test/dist/deploy/support/containers/kubectl.js "$@"; }
  cairn() { node ${imageRoot}/opt/cairn/bin/cairn "$@"; }`;

export function testKubernetes(): void {
  let machines: Machines;
  const admin = new Administrator({
    variant: 1,
    ordererCount: numbers.length,
    cluster: 'cluster',
    run: (script) => machines.run('administrator', `${prelude}\n${script}`),
    showLogs: `tail -n 8 /mnt/*.log; cat /mnt/*.log | ${SHOW_ERRORS}`,
    asAdministrator: (script) => script,
    probe: (number, path) => `curl -fso /dev/null http://orderer${number}:9100/${path}`,
    createChannels: 'kubectl create job found-channels --from cronjob/found-channels',
    defineChannel: `echo 'channel: later' >cluster/channels/later.yaml
      sed -i '/audit.yaml/{p;s/audit/later/}' kustomization.yaml
      ${apply}`,
    listAddedOrderer: `cp kustomization.yaml original
      sed -i '/- cluster.*orderer3/{p;s/3/4/}; s/count: 3/count: 4/; s/,orderer3/&,orderer4/' kustomization.yaml`,
    stopAddedOrderer: `mv original kustomization.yaml; ${apply}`,
    renameVolume: ':',
  });

  beforeAll(async () => {
    const orderers = [...numbers, 4].map((number) => `orderer${number}`);
    const names = [...orderers, 'archive', 'nats', 'administrator'];
    machines = await startMachines(names, await imageDirectory());
    const addAliases = `hosts=$(sed 's/ nats$/& ${natsHosts}/' /etc/hosts); echo "$hosts" >/etc/hosts`;
    for (const name of names) await machines.run(name, addAliases);
    const copy = 'tar -C /run/checkout -c --exclude cluster --exclude backups deploy channels';
    await machines.run('administrator', `${copy} | tar -C /mnt -x`);
    await admin.follow(
      'cairn init --dir cluster --orderers 3 --channels-dir /mnt/channels',
      `(${blocksIn('connect-as-the-administrator')[2]}) >/mnt/forward.log 2>&1 &`,
      apply,
      ...numbers.map(admin.untilStarted),
      admin.deployment.createChannels,
      ...numbers.map(admin.untilReady),
    );
    await admin.keepReceipt();
  }, STEP_TIMEOUT_MS);
  afterAll(() => machines?.close(), STEP_TIMEOUT_MS);

  test('orderers run unprivileged, with a read-only root and read-only keys', async () => {
    const output = await admin.follow(
      'ssh orderer1 "cd /proc/$(cat /mnt/orderer1.pid) && cat status mounts"',
    );
    expect(output).toMatch(/^Uid:\t1000\t/m);
    expect(output).toMatch(/^CapBnd:\t0+$/m);
    expect(output).toMatch(/^image \/ overlay ro,/m);
    expect(output).toMatch(/ \/etc\/cairn\/keys\/signing\.nk \w+ ro,/);
    expect(output).not.toMatch(/ \/etc\/cairn\S* \w+ rw,/);
  });

  test('an orderer accepts a transaction over HTTP', async () => {
    const url = 'http://127.0.0.1:8080/v1/channels/mychannel/transactions';
    expect(await admin.follow(`ssh orderer1 curl -sS --data hello ${url}`)).toContain('"block":');
  });

  test('the saved genesis block verifies the ledger', async () => {
    const verify = 'cairn verify -c mychannel --genesis cluster/channels/mychannel.genesis';
    expect(await admin.follow(admin.block('save-the-genesis-blocks'), verify)).toContain('✓');
  });

  const { createPayments, addAndRemoveOrderer } = testProcedures(admin);

  const [createLogin, createStates] = commandsIn('../reference/containers.md#archiver');
  const expectLogged = (pattern: RegExp) =>
    expect.poll(() => admin.follow('cat /mnt/archive.log'), { timeout: 120_000 }).toMatch(pattern);

  const startArchiver = once(async () => {
    await createPayments();
    await addAndRemoveOrderer();
    await admin.follow(
      createLogin,
      "sed -i '/components.archiver/s/# //' kustomization.yaml",
      "sed -i '/CAIRN_KEEP/s/# //' ../../components/archiver/kustomization.yaml",
      apply,
    );
    for (const name of ['audit', 'later', 'mychannel', 'payments']) {
      await expectLogged(new RegExp(`✓ ${name}: \\d+ blocks? in /archive`));
    }
    await admin.follow(
      'cairn verify --archive /mnt/claim-archive --genesis cluster/channels/mychannel.genesis --complete',
      'kubectl delete pod orderer-3',
      admin.untilReady(3),
    );
    expect(await admin.follow('cairn status -c mychannel')).toMatch(/ archived \d+ /);
    await admin.follow('ssh orderer3 curl -fsS http://archive:8000/place');
  });
  test('the archiver copies every channel, and serves the archive to the orderers', startArchiver);

  test("the archiver uses a channel's trusted state, and a bad state stops only that channel", async () => {
    await startArchiver();
    await admin.follow(
      'echo damaged >mychannel.state; : >/mnt/archive.log',
      createStates,
      'kubectl delete pod archiver-0',
    );
    await expectLogged(/\/etc\/cairn\/states\/mychannel\.state.*✓ payments/s);
    await admin.follow(
      'cairn channel info -c mychannel --state >mychannel.state; : >/mnt/archive.log',
      'kubectl delete configmap archiver-states',
      createStates,
      'kubectl delete pod archiver-0',
    );
    await expectLogged(/✓ mychannel/);
  });
}
