/**
 * Runs the whole library in a vm context, as Jest does. The context has its own arrays, errors and
 * promises, so every object from Node.js belongs to another realm.
 */
import { createRequire } from 'node:module';
import { createContext, runInContext } from 'node:vm';
import type { connect } from '@cairn/client';
import type { verifyProof } from '@cairn/client/verification';
import * as esbuild from 'esbuild';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';

interface Library {
  readonly connect: typeof connect;
  readonly verifyProof: typeof verifyProof;
}

/** The globals that such an environment shares with Node.js. */
const shared = { Buffer, process, setTimeout, clearTimeout, setImmediate, clearImmediate };
const web = { TextEncoder, TextDecoder, URL, AbortController, AbortSignal, Event, EventTarget };

async function libraryInContext(): Promise<Library> {
  const contents = `export * from '@cairn/client'; export * from '@cairn/client/verification';`;
  const built = await esbuild.build({
    stdin: { contents, resolveDir: `${checkout}/test` },
    bundle: true,
    write: false,
    platform: 'node',
    format: 'cjs',
    logLevel: 'error',
  });
  const context = createContext({ ...shared, ...web, queueMicrotask, performance, DOMException });
  context.global = context;
  const code = `(function (require, module, exports) {${built.outputFiles[0]!.text}\n})`;
  const module = { exports: {} };
  runInContext(code, context)(createRequire(import.meta.url), module, module.exports);
  return module.exports as Library;
}

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCluster({ orderers: 1 });
});
afterAll(() => cluster?.close());

test('submits, reads, proves and verifies', async () => {
  const library = await libraryInContext();
  const credentials = { nkeySeed: cluster.seed('client') };
  const client = await library.connect({ servers: cluster.natsUrl, credentials, user: 'client' });
  try {
    const genesis = Buffer.from(cluster.genesis());
    const channel = client.channel('mychannel', { genesis });
    for (const payload of ['text', Uint8Array.of(1, 2), Buffer.from('buffer')]) {
      expect(await channel.submit(payload)).toMatchObject({ status: 200 });
    }
    const { proof } = await channel.submit('pay', { id: 'order-17', certified: true });
    expect(library.verifyProof(proof!, { genesis })).toMatchObject({ id: 'order-17' });
    expect(await channel.block(1)).toMatchObject({ number: 1, certified: true });
  } finally {
    await client.close();
  }
});
