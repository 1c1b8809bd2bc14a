/** Validates the Compose deployment with the programs that read its files. */
import { spawnSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { temporaryFolder } from '../support/folder.ts';
import { dockerCompose, hasProgram } from '../support/programs.ts';
import { composeFile } from './support/compose.ts';

const options = { encoding: 'utf8', timeout: 60_000 } as const;

test.runIf(hasProgram('docker-compose'))('docker-compose accepts the Compose file', () => {
  const parameters = ['--file', composeFile, 'config', '--quiet'];
  expect(spawnSync(dockerCompose, parameters, options)).toMatchObject({ status: 0, stderr: '' });
});

test.runIf(hasProgram('Prometheus'))("Prometheus's configuration is valid in its container", () => {
  const mounted = temporaryFolder();
  cpSync(join(checkout, 'deploy', 'prometheus'), mounted, { recursive: true });
  cpSync(join(dirname(composeFile), 'targets'), join(mounted, 'targets'), { recursive: true });
  const parameters = ['check', 'config', join(mounted, 'prometheus.yml')];
  const { status, stdout, stderr } = spawnSync('promtool', parameters, options);
  expect(status, stdout + stderr).toBe(0);
});
