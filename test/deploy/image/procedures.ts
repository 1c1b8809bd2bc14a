/** The procedures of docs/operations/containers.md that Compose and Kubernetes have in common. */
import { expect, test } from 'vitest';
import { once } from '../../support/once.ts';
import type { Ended } from '../support/machines.ts';
import { commandsIn } from '../support/manual.ts';

export const STEP_TIMEOUT_MS = 900_000;

/** Filters the orderers' logs. An error that stopped one channel may be far from their end. */
export const SHOW_ERRORS = `grep '"level":[56]0' | tail -n 20`;

export const blocksIn = (anchor: string): string[] => commandsIn(`containers.md#${anchor}`);

/** Except for the first four, the members are shell commands. */
export interface Deployment {
  /** Selects the deployment's block where the page has one for each. */
  readonly variant: 0 | 1;
  readonly ordererCount: number;
  /** The cluster directory, as the CLI sees it. */
  readonly cluster: string;
  run(script: string): Promise<Ended>;
  readonly showLogs: string;
  /** Runs a script that can read the cluster directory. */
  asAdministrator(script: string): string;
  /** Succeeds if the orderer's operations listener returns status 200 for the path. */
  probe(number: number, path: string): string;
  readonly createChannels: string;
  /** Adds the channel `later` to those that `createChannels` creates. */
  readonly defineChannel: string;
  readonly listAddedOrderer: string;
  readonly stopAddedOrderer: string;
  readonly renameVolume: string;
}

/** Follows the manual as a deployment's administrator. */
export class Administrator {
  readonly deployment: Deployment;
  #firstReceipt: object = {};

  constructor(deployment: Deployment) {
    this.deployment = deployment;
  }

  block(anchor: string): string {
    return blocksIn(anchor)[this.deployment.variant]!;
  }

  /** Runs the steps in one shell. `set -e` alone would miss a failure before `&&`. */
  async follow(...steps: (string | undefined)[]): Promise<string> {
    const { run, ordererCount, showLogs } = this.deployment;
    const functions = ['connect-as-the-administrator', 'stop-an-orderer-for-maintenance'];
    const prelude = functions.map((anchor) => this.block(anchor)).join('');
    const script = steps
      .map((step) => `${step}\n[ $? = 0 ]\n`)
      .join('')
      .replaceAll('orderer6', `orderer${ordererCount + 1}`);
    const { exitCode, output } = await run(`set -e\n${prelude}${script}`);
    const logs = exitCode === 0 ? null : await run(showLogs);
    expect(exitCode, [script, output, logs?.output].join('\n')).toBe(0);
    return output;
  }

  #waitFor(number: number, path: string): string {
    const probe = this.deployment.probe(number, path);
    return `tries=0; until ${probe}; do [ $((tries += 1)) -lt 400 ]; sleep 0.3; done`;
  }

  untilStarted = (number: number): string => this.#waitFor(number, 'metrics');
  untilReady = (number: number): string => this.#waitFor(number, 'readyz');

  async expectVoters(channel: string, voters: number): Promise<void> {
    await expect
      .poll(() => this.follow(`cairn status -c ${channel} || true`), { timeout: 60_000 })
      .toContain(`${voters} of ${voters} voters up`);
  }

  async #submitFirst(): Promise<object> {
    const submit = 'cairn submit -c mychannel --id payment-17 --json hello 2>/dev/null';
    const { block, index, blockHash } = JSON.parse(await this.follow(submit));
    expect(blockHash).toMatch(/^[0-9a-f]{64}$/);
    return { block, index, blockHash };
  }

  async keepReceipt(): Promise<void> {
    this.#firstReceipt = await this.#submitFirst();
  }

  /** A resubmission returns the original receipt only if the ledger still has the transaction. */
  async expectRecovered(): Promise<void> {
    await this.follow(this.untilReady(3), 'cairn submit -c mychannel more');
    await this.expectVoters('mychannel', this.deployment.ordererCount);
    expect(await this.#submitFirst()).toEqual(this.#firstReceipt);
  }
}

/** Returns the steps that create the channels `payments` and `later`. */
export function testProcedures(admin: Administrator) {
  const { deployment } = admin;
  const { variant, ordererCount, cluster, asAdministrator } = deployment;

  const createPayments = once(async () => {
    await admin.follow(
      admin.block('add-a-user'),
      admin.block('create-a-channel'),
      'cairn submit -c payments --user billing hello',
    );
    await admin.expectVoters('payments', ordererCount);
  });
  test('a new user submits to a new channel', createPayments);

  test('a key rotation finishes despite the read-only keys, and destroys the old seed', async () => {
    const blocks = blocksIn('rotate-a-signing-key');
    const readKeys = (pattern: string) =>
      admin.follow(asAdministrator(`cat ${cluster}/keys/${pattern}`));
    const [oldSeed] = /^SU\w+/m.exec(await readKeys('orderer3.signing.nk'))!;
    const output = await admin.follow(
      blocks[0],
      blocks[1 + variant],
      admin.untilStarted(3),
      blocks[3],
    );
    const [, key] = /The signing key is (U\w+)/.exec(output)!;
    expect(output).toContain(`orderer3 signs with ${key}`);
    expect(await readKeys('*')).not.toContain(oldSeed);
    await admin.expectRecovered();
  });

  test('an orderer with a new volume catches up', async () => {
    await admin.follow(
      'stop_orderer 3',
      "run_on_volume 3 'touch /var/lib/cairn/old-volume'",
      deployment.renameVolume,
      admin.block('replace-a-lost-volume'),
    );
    await admin.expectRecovered();
    await admin.follow(
      'stop_orderer 3',
      "run_on_volume 3 'cd /var/lib/cairn; test -e data.mdb; test ! -e old-volume'",
      'start_orderer 3',
      admin.untilReady(3),
    );
  });

  test('a downloaded backup is restored only if it holds the same ledger', async () => {
    const restore = admin.block('restore-a-backup');
    const chooseBackup = 'backup=$(echo backups/*Z)';
    const inChannels = (script: string) => asAdministrator(`(cd ${cluster}/channels; ${script})`);
    // With another genesis block, the backup is of another ledger than the cluster's.
    const refusal = await admin.follow(
      'install -d -o 1000 backups',
      admin.block('back-up-an-orderer'),
      admin.block('save-the-genesis-blocks'),
      'cairn submit -c mychannel newer',
      'stop_orderer 3',
      chooseBackup,
      inChannels('mv mychannel.genesis own; cp audit.genesis mychannel.genesis'),
      `if ${restore}then false; fi`,
      inChannels('mv own mychannel.genesis'),
    );
    expect(refusal).toContain('another ledger named mychannel');
    const output = await admin.follow(chooseBackup, restore);
    expect(output).toContain('Restored the backup');
    expect(output).not.toContain('was not checked');
    await admin.expectRecovered();
  });

  const addOrderer = once(async () => {
    const blocks = blocksIn('add-an-orderer');
    await admin.follow(
      blocks[0],
      deployment.listAddedOrderer,
      blocks[1 + variant],
      admin.untilStarted(ordererCount + 1),
      blocks[3],
    );
    await admin.expectVoters('mychannel', ordererCount + 1);
    await admin.follow(
      deployment.defineChannel,
      deployment.createChannels,
      admin.block('save-the-genesis-blocks'),
      asAdministrator(`test -s ${cluster}/channels/later.genesis`),
    );
    await admin.expectVoters('later', ordererCount + 1);
  });
  test('an added orderer also votes in the channels that the deployment creates later', addOrderer);

  const addAndRemoveOrderer = once(async () => {
    await addOrderer();
    const [leave, remove] = blocksIn('remove-an-orderer');
    expect(await admin.follow(leave, deployment.stopAddedOrderer, remove)).toContain(
      `orderer${ordererCount + 1} is no longer in the cluster`,
    );
    await admin.expectRecovered();
  });
  test('the added orderer can be removed', addAndRemoveOrderer);

  return { createPayments, addAndRemoveOrderer };
}
