/** Runs the real scripts through a stand-in for `ssh`, which gives each host a local directory. */
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { CommandError } from '@cairn/toolkit';
import { fullAccess } from '@cairn/transport';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { writeMachines } from '../../src/directory/machines-file.ts';
import { type ClusterDirectory, clusterDirectoryAt } from '../../src/directory/paths.ts';
import { prepareCluster } from '../../src/lifecycle/init.ts';
import { addHttpUser, addUser, removeUser } from '../../src/lifecycle/users.ts';
import {
  checkCopy,
  claimCluster,
  claimMachines,
  parseRecord,
  REPORT_RECORD_COMMANDS,
  type RecordedMachine,
  requireCurrentCopy,
} from '../../src/machines/claim.ts';
import { beginDeployment, readHistory } from '../../src/machines/history.ts';
import { runScript } from '../../src/machines/ssh.ts';

const SSH = `#!/bin/sh
while [ "$1" != -- ]; do shift; done
root=$(dirname "$0")/$2
[ -d "$root" ] || exit 255
echo "$2" >>"$(dirname "$0")/contacted"
[ ! -e "$root/faulty" ] || exit 1
read -r script
printf %s "$script" | base64 -d |
  sed "s|/etc/cairn|$root|g; s|/run/cairn-deploy|$root|g; s/chown root:root/:/; s/sync /: /" | sh
`;

const observer = { signal: new AbortController().signal, onProgress() {}, onWarning() {} };
const contextOf = (clusterDir: ClusterDirectory) => ({ clusterDir, observer });
const machines = [1, 2].map((n) => ({ name: `orderer${n}`, host: `ledger${n}`, runsNats: true }));
const [first, second] = [machines.slice(0, 1), machines.slice(1)];

const inspect = (reachable = machines): Promise<RecordedMachine[]> =>
  Promise.all(
    reachable.map(async (machine) => ({
      machine,
      record: parseRecord(await runScript(machine, REPORT_RECORD_COMMANDS, observer)),
    })),
  );

const claim = (clusterDir: ClusterDirectory, seen: readonly RecordedMachine[]) =>
  claimMachines(seen, contextOf(clusterDir), (_, error) => {
    throw error;
  });

/** Returns the steps that the refusal of a copy advises. */
async function adviceFor(clusterDir: ClusterDirectory, overwrite = false): Promise<string> {
  const seen = await inspect();
  try {
    requireCurrentCopy(clusterDir, seen, overwrite);
  } catch (error) {
    if (error instanceof CommandError) return error.steps.join('\n');
    throw error;
  }
  return '';
}

async function setUp() {
  const folder = temporaryFolder();
  writeFileSync(join(folder, 'ssh'), SSH, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const own = clusterDirectoryAt(join(folder, 'own'));
  await prepareCluster(own, { orderers: 2 }, { startsOrderers: false });
  writeMachines(own, machines);
  await addUser(own, { name: 'leaver', access: fullAccess });
  await addHttpUser(own, { name: 'shop', access: fullAccess });
  const on = (host: string, path = '') => join(folder, host, path);
  const install = (clusterDir: ClusterDirectory, reachable = machines) => {
    for (const { name, host } of reachable) {
      for (const path of ['nats/users.conf', 'http-users.json', `keys/${name}.nk`])
        cpSync(join(clusterDir.directory, path), on(host, path));
    }
  };
  install(own);
  return {
    own,
    on,
    install,
    copy() {
      cpSync(own.directory, join(folder, 'copy'), { recursive: true });
      return clusterDirectoryAt(join(folder, 'copy'));
    },
    async deploy(clusterDir: ClusterDirectory, reachable = machines, overwrite = false) {
      const seen = await inspect(reachable);
      requireCurrentCopy(clusterDir, seen, overwrite);
      await claim(clusterDir, seen);
      install(clusterDir, reachable);
    },
    /** Release 0.14 advances only the counter. */
    deployWithCounter(clusterDir: ClusterDirectory) {
      const revision = `${readHistory(clusterDir).revision + 1}\n`;
      for (const path of [clusterDir.revision, ...machines.map(({ host }) => on(host, 'revision'))])
        writeFileSync(path, revision);
    },
  };
}

// The scripts need the programs of a Linux machine.
describe.skipIf(process.platform !== 'linux')('copies of a cluster directory', () => {
  test('failed attempts do not make an outdated copy current, and never lock out their own', async () => {
    const { own, copy, deploy } = await setUp();
    const outdated = copy();
    for (const each of [outdated, outdated, own]) beginDeployment(each, []);
    await claim(own, await inspect(first));
    await expect(deploy(outdated)).rejects.toThrow(/newer copy .* has deployed orderer1 /);
    await deploy(own);
  });

  test('of two simultaneous deployments, one claims every machine', async () => {
    const { own, copy } = await setUp();
    const [copies, seen] = [[own, copy()], await inspect()];
    const results = await Promise.allSettled([
      claim(copies[0]!, seen),
      claim(copies[1]!, seen.toReversed()),
    ]);
    const winners = copies.filter((_, at) => results[at]!.status === 'fulfilled');
    expect(winners).toHaveLength(1);
    expect(await adviceFor(winners[0]!)).toBe('');
  });

  test('the late scripts of a killed command neither stop nor undo its repetition', async () => {
    const { own } = await setUp();
    const seen = await inspect(first);
    const killed = await claim(own, seen);
    const repeated = await claim(own, seen);
    await runScript(first[0]!, repeated, observer);
    await expect(runScript(first[0]!, killed, observer)).rejects.toThrow(/Another copy/);
  });

  test('after each copy has won a machine, the advice keeps the revocations of both', async () => {
    const { own, copy, deploy, on } = await setUp();
    const other = copy();
    await removeUser(own, 'leaver');
    await deploy(own, first);
    await removeUser(other, 'shop');
    await deploy(other, second);
    const removalsFor = async (clusterDir: ClusterDirectory) =>
      (await adviceFor(clusterDir, true)).match(/(?<="cairn user remove )\w+/g);
    expect([await removalsFor(own), await removalsFor(other)]).toEqual([['shop'], ['leaver']]);
    await removeUser(own, 'shop');
    await expect(deploy(own)).rejects.toThrow(/newer copy/);
    await deploy(own, machines, true);
    expect(readFileSync(on('ledger2', 'nats/users.conf'), 'utf8')).not.toContain('leaver');
    expect([await adviceFor(own), await removalsFor(other)]).toEqual(['', ['leaver']]);
  });

  test('--overwrite loses to a revocation that arrives after its inspection', async () => {
    const { own, copy, install } = await setUp();
    const outdated = copy();
    await removeUser(own, 'leaver');
    await claim(own, await inspect(first));
    const seen = await inspect(first);
    expect(requireCurrentCopy(outdated, seen, true)).toEqual([]);
    install(own);
    await expect(claim(outdated, seen)).rejects.toThrow(/Another copy/);
  });

  test('--overwrite refuses a replaced key, and warns of other access that it restores', async () => {
    const { own, copy, deploy } = await setUp();
    const outdated = copy();
    await removeUser(own, 'leaver');
    for (const name of ['client', 'orderer1']) rmSync(own.loginSeed(name));
    await prepareCluster(own, {}, { startsOrderers: false });
    await addUser(own, { name: 'leaver', access: fullAccess });
    await deploy(own, first);
    expect(await adviceFor(outdated, true)).toContain('"cairn user remove leaver"');
    await removeUser(outdated, 'leaver');
    expect(requireCurrentCopy(outdated, await inspect(), true)).toEqual([
      expect.stringContaining('a login for client'),
      expect.stringContaining('lacks leaver'),
      expect.stringContaining('Copy /etc/cairn/keys/orderer1.nk from its machine'),
    ]);
  });

  test('one directory alternates between release 0.14 and this one', async () => {
    const { own, deploy, deployWithCounter, on } = await setUp();
    for (const revision of ['2\n', '4\n']) {
      deployWithCounter(own);
      await deploy(own, first);
      expect(readFileSync(on('ledger1', 'revision'), 'utf8')).toBe(revision);
    }
  });

  test('a failed attempt does not hide a deployment that release 0.14 made from another copy', async () => {
    const { own, copy, deploy, deployWithCounter } = await setUp();
    await deploy(own, first);
    const outdated = copy();
    beginDeployment(outdated, []);
    deployWithCounter(own);
    await expect(deploy(outdated, first)).rejects.toThrow(/newer copy/);
  });

  test('a backup from release 0.14 is outdated even if it is restored in place', async () => {
    const { own, copy, deploy, deployWithCounter } = await setUp();
    deployWithCounter(own);
    const backup = copy();
    await deploy(own, first);
    cpSync(backup.directory, own.directory, { recursive: true });
    await expect(deploy(own, first)).rejects.toThrow(/newer copy/);
  });

  test('a damaged history is reported, and its advice works', async () => {
    const { own, deploy } = await setUp();
    await deploy(own, first);
    writeFileSync(own.deployments, '<<<<<<< HEAD\n', { flag: 'a' });
    await expect(deploy(own, first)).rejects.toThrow(/Line 2 of .* is damaged/);
    rmSync(own.deployments);
    await deploy(own, first, true);
  });

  test('a faulty machine holds up no command for another machine', async () => {
    const { own, on } = await setUp();
    writeFileSync(on('ledger2', 'faulty'), '');
    await checkCopy(machines[0]!, contextOf(own));
    expect(readFileSync(on('contacted'), 'utf8')).toBe('ledger1\n');
    const onWarning = vi.fn();
    await claimCluster({ clusterDir: own, observer: { ...observer, onWarning } });
    expect(onWarning).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('ledger2'));
  });

  test('a command that deploys no files asks the reachable machines of its own cluster', async () => {
    const { own, copy, on } = await setUp();
    const outdated = contextOf(copy());
    await claimCluster(contextOf(own));
    renameSync(on('ledger1'), on('off'));
    for (const command of [() => checkCopy(machines[1]!, outdated), () => claimCluster(outdated)])
      await expect(command()).rejects.toThrow(/newer copy .* has deployed orderer2 /);
    mkdirSync(on('ledger1'));
    writeFileSync(on('ledger1', 'revision'), '99\n');
    await claimCluster(contextOf(own));
    expect(readFileSync(on('ledger1', 'revision'), 'utf8')).toBe('99\n');
  });
});
