/** Bundles the library as applications do, and runs the bundles against a cluster. */
import { execFile } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { runInThisContext } from 'node:vm';
import * as main from '@cairn/client';
import * as verification from '@cairn/client/verification';
import * as esbuild from 'esbuild';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { temporaryFolder } from '../support/folder.ts';

const own = { ...main, ...verification };

async function bundle(contents: string, name: string, options: esbuild.BuildOptions = {}) {
  const stdin = { contents, resolveDir: join(checkout, 'test') };
  const common = { bundle: true, minify: true, platform: 'node', logLevel: 'error' } as const;
  const { outputFiles } = await esbuild.build({ stdin, ...common, ...options, write: false });
  const path = join(temporaryFolder(), name);
  writeFileSync(path, outputFiles[0]!.text);
  return path;
}

async function anotherCopy(): Promise<typeof own> {
  const contents = `export * from '@cairn/client'; export * from '@cairn/client/verification';`;
  return createRequire(import.meta.url)(await bundle(contents, 'copy.cjs'));
}

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCluster({ orderers: 1 });
});
afterAll(() => cluster?.close());

const login = () => ({
  servers: cluster.natsUrl,
  credentials: { nkeySeed: cluster.seed('client') },
  user: 'client',
});

test("an ES module bundle submits with the README's banner", async () => {
  const readme = readFileSync(join(checkout, 'packages/client/README.md'), 'utf8');
  const js = /--banner:js="(.+)"/.exec(readme)![1]!;
  const handler = `import { connect } from '@cairn/client';
    const client = await connect(${JSON.stringify(login())});
    console.log((await client.channel('mychannel').submit('pay 5')).status);
    await client.close();`;
  const path = await bundle(handler, 'handler.mjs', { format: 'esm', banner: { js } });
  const { stdout } = await promisify(execFile)(process.execPath, [path]);
  expect(stdout).toContain('200');
});

test('every exported class recognizes the instances of another copy, and no others', async () => {
  const classesOf = (library: object) =>
    Object.entries(library).filter(([name]) => /^[A-Z].*[a-z]/.test(name));
  const others = classesOf(await anotherCopy());
  expect(others.length).toBeGreaterThanOrEqual(10);
  for (const [name, other] of others) {
    const matches = classesOf(own).filter(
      ([, type]) => Object.create(other.prototype) instanceof type,
    );
    const expected = name === 'ForkError' ? ['CairnError', name] : [name];
    expect(matches.map(([match]) => match)).toEqual(expected);
  }
  const lookalike = Object.assign(new Error('text'), { name: 'CairnError', code: 'FORKED' });
  for (const value of [lookalike, null, undefined, 'text']) {
    expect(value).not.toBeInstanceOf(own.CairnError);
  }
});

test('copies that share the NATS client open one socket per connection', async () => {
  const contents = `export { connect } from '@cairn/client';`;
  const external = ['nats', 'nats/*'];
  const path = await bundle(contents, 'copy.cjs', { external });
  const code = `(function (require, module) {${readFileSync(path, 'utf8')}\n})`;
  const copies = [0, 1].map(() => {
    const module = { exports: main };
    runInThisContext(code)(createRequire(import.meta.url), module);
    return module.exports;
  });
  let sockets = 0;
  const count = () => void sockets++;
  subscribe('net.client.socket', count);
  onTestFinished(() => void unsubscribe('net.client.socket', count));
  for (const copy of copies) await (await copy.connect(login())).close();
  expect(sockets).toBe(copies.length);
});

test('errors and light clients of a shared connection work in another copy', async () => {
  const client = await (await anotherCopy()).connect(login());
  onTestFinished(() => client.close());
  const channel = client.channel('mychannel');
  const pay = (payload: string) => channel.submitAtomic([{ id: 'payment-17', payload }]);
  await pay('5');
  const error: main.CairnError = await pay('6').catch((caught) => caught);
  class PaymentError extends own.CairnError {}
  expect(error).toBeInstanceOf(own.CairnError);
  expect(error).not.toBeInstanceOf(PaymentError);
  expect(new PaymentError(error.refusal)).toBeInstanceOf(PaymentError);

  const missing = new (await anotherCopy()).TreeSource(undefined as never, async () => null);
  const found = { hash: new Uint8Array(0), proof: {} };
  const trust = { config: { channel: 'mychannel' } };
  const tree = { beginning: () => missing.update(1) };
  const light = {
    verifyBlock: async () => found,
    tree,
    trust,
  } as unknown as verification.LightClient;
  await expect(own.certifyCopy(light, { number: 1, hash: '' }, '', 0)).rejects.toMatchObject({
    code: 'VERIFICATION_FAILED',
  });
});
