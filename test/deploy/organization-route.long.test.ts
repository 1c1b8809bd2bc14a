/** Connects two organizations' own NATS servers, with the supplied and the generated files. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { makeAuthority } from '../support/authority.ts';
import { cairnHere } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { findNatsServer } from '../support/nats-server.ts';
import { freePorts } from '../support/ports.ts';

const textOf = (path: string): string => readFileSync(join(checkout, path), 'utf8');

async function createOrganization(name: string) {
  const dir = join(temporaryFolder(), name);
  const [client, route, monitoring] = await freePorts(3);
  const run = async (...words: string[]): Promise<void> => {
    const { exitCode, stderr } = await cairnHere([...words, '--dir', dir]);
    expect(exitCode, stderr).toBe(0);
  };
  await run('init', '--organization', name, '--nats-port', `${client}`);
  mkdirSync(join(dir, 'tls'), { recursive: true });
  const { certFile, keyFile } = makeAuthority(join(dir, 'tls')).certify('nats', 'IP:127.0.0.1');
  const file = `${dir}.yaml`;
  await run('organization', 'export', '--route', `127.0.0.1:${route}`, '--out', file);
  for (const each of ['nats-server.conf', 'nats-organization.conf']) {
    const text = textOf(`deploy/nats/${each}`)
      .replace('port: 4222', `listen: "127.0.0.1:${client}"`)
      .replace('port: 6222', `listen: "127.0.0.1:${route}"`)
      .replace(':8222', `:${monitoring}`);
    writeFileSync(join(dir, each), text);
  }
  const start = async (): Promise<void> => {
    const server = await startGuarded({
      command: findNatsServer(),
      parameters: ['--config', join(dir, 'nats-organization.conf')],
      outputFile: join(dir, 'nats.log'),
      environment: {
        ...process.env,
        NATS_NAME: `${name}-nats1`,
        NATS_CERT_FILE: certFile,
        NATS_KEY_FILE: keyFile,
        NATS_ROUTE_CA_FILE: join(dir, 'nats', 'route-ca.pem'),
      },
    });
    onTestFinished(async () => void (await server.kill()));
  };
  const routes = async () => (await fetch(`http://127.0.0.1:${monitoring}/routez`)).text();
  return { file, run, start, routes };
}

test('servers whose names start with their owner open a route', async () => {
  const [acme, globex] = [await createOrganization('acme'), await createOrganization('globex')];
  await acme.run('organization', 'add', globex.file);
  await globex.run('organization', 'add', acme.file);
  await Promise.all([acme.start(), globex.start()]);
  for (const { routes } of [acme, globex])
    await expect.poll(routes).toMatch(/"num_routes": ?[1-9]/);
});
