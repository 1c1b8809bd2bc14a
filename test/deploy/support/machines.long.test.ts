/** Checks the properties of the simulated machines that the tests of deployments rely on. */
import { basename } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { makeGuardedDirectory } from '../../support/guarded-directory.ts';
import { startMachines, whyNoMachines } from './machines.ts';
import { packCli, packReleasedCli } from './packages.ts';

test.skipIf(whyNoMachines() !== null)(
  'a machine installs packages over SSH, and keeps its disk until it is replaced',
  { timeout: 600_000 },
  async ({ skip }) => {
    const { path, remove } = makeGuardedDirectory('cairn-machines-');
    onTestFinished(remove);
    const tarballs = [await packCli(path), await packReleasedCli('0.13.0', path, skip)];
    const machines = await startMachines(['server', 'administrator'], path, tarballs);
    onTestFinished(() => machines.close());
    const ssh = (user: string, command: string) =>
      machines.run('administrator', `ssh -o ConnectTimeout=2 ${user}@server '${command}'`);

    for (const [at, tarball] of tarballs.entries()) {
      const install = `sudo npm install --global --globalconfig /usr/local/etc/npmrc --prefix /opt/${at} /run/package/${basename(tarball)}`;
      const { exitCode, output } = await ssh(
        'ubuntu',
        `${install} && /opt/${at}/bin/cairn --version`,
      );
      expect(exitCode, output).toBe(0);
    }
    const enable = `printf "[Service]\\nExecStart=sleep infinity\\n" >/etc/systemd/system/idle.service &&
      systemctl add-wants multi-user.target idle`;
    expect(await ssh('root', enable)).toMatchObject({ exitCode: 0 });

    await machines.stop('server');
    expect(await ssh('root', 'true')).toMatchObject({ exitCode: 255 });
    await machines.start('server');
    expect((await ssh('root', 'systemctl is-active idle; ls /opt')).output).toBe('active\n0\n1\n');

    await machines.replace('server');
    expect((await ssh('root', 'systemctl is-active idle; ls /opt')).output).toBe('inactive\n');
  },
);
