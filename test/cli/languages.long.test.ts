/**
 * Runs the examples in other languages as documented, and checks the worked example of the block
 * format.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import {
  asHash,
  buildBlock,
  decodeBlock,
  encodeBodyTransaction,
  encodeKey,
  encodeSeed,
  orThrow,
  parseBlockNumber,
  parseTxId,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { connect } from 'nats';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { startNatsServer, type TestNatsServer } from '../support/nats-server.ts';
import { exampleAt, hasGo, hasPython, PYTHON, run, runGo, runPython } from './other-languages.ts';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

if (!hasPython) process.stderr.write('SKIPPED: the example in Python needs python3-nacl\n');
if (!hasGo) process.stderr.write('SKIPPED: the example in Go needs golang-go\n');

describe('an example program', () => {
  let cluster: LocalCluster;
  let words: string[];
  beforeAll(async () => {
    cluster = await startLocalCluster(3);
    const { nats, creds } = cluster.clusterJson();
    words = [nats, creds, 'client', 'mychannel', 'pay 5 to alice'];
    // Create a block whose configuration differs from that of block 0.
    await cluster.run(['channel', 'freeze', '-c', 'mychannel']);
    await cluster.run(['channel', 'unfreeze', '-c', 'mychannel']);
  }, 90_000);
  afterAll(() => cluster?.close(), 60_000);

  const verified = /^\S+ is transaction 0 of block \d+, verified\n$/;

  test.skipIf(!hasPython)('in Python submits, reads and verifies', async () => {
    const { stdout } = await runPython('cairn.py', words);
    expect(stdout).toMatch(verified);

    const [nats = '', seed = '', ...others] = words;
    const saved = join(cluster.dir, 'saved.nk');
    writeFileSync(saved, `\ufeff${readFileSync(seed, 'utf8')}`, 'utf16le');
    expect((await runPython('cairn.py', [nats, saved, ...others])).stdout).toMatch(verified);
  });

  test.skipIf(!existsSync(PYTHON))(
    'in Python retries over REST without a duplicate',
    async () => {
      const url = cluster.clusterJson().console!;
      const blocks: number[] = [];
      // The first two attempts are committed, but their replies are lost.
      const proxy = createServer(async (request, response) => {
        const init = { method: 'POST', body: await text(request) };
        const result = await fetch(`${url}${request.url}`, init);
        const reply = await result.text();
        blocks.push(JSON.parse(reply).block);
        if (blocks.length === 1) response.destroy();
        else if (blocks.length === 2) response.writeHead(502).end('<html>Bad Gateway</html>');
        else response.writeHead(result.status).end(reply);
      }).listen(0, '127.0.0.1');
      onTestFinished(() => void proxy.close());
      await once(proxy, 'listening');
      const target = [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, 'mychannel'];
      const { stdout } = await runPython('submit.py', [...target, 'payment+17', 'pay 5']);
      expect(stdout).toBe(`payment+17 is transaction 0 of block ${blocks[0]}\n`);
      expect(new Set(blocks).size).toBe(1);
      await expect(
        runPython('submit.py', [...target, 'payment+17', 'pay 6']),
      ).rejects.toMatchObject({
        stderr: expect.stringMatching(/^Rejected: ID_CONFLICT/),
      });
    },
    60_000,
  );

  test.skipIf(!hasPython)(
    'in Python signs for a channel with restricted writers',
    async () => {
      const { done } = commandsIn(cluster.dir);
      const definition = join(cluster.dir, 'signed.yaml');
      writeFileSync(definition, 'channel: signed\nmembers: all\n');
      await done('channel', 'create', '-f', definition);
      for (const user of ['billing', 'mallory']) await done('user', 'add', user);
      await done('writer', 'add', 'billing', '-c', 'signed');
      const url = cluster.clusterJson().console!;
      const read = async (path: string) => (await fetch(`${url}/v1/channels/signed${path}`)).json();
      const { channelId } = (await read('')) as { channelId: string };
      const seedOf = (user: string) => join(cluster.dir, 'keys', `${user}.signing.nk`);
      const submit = (id: string, ...signing: string[]) =>
        runPython('submit.py', [url, 'signed', id, 'pay 5 €', ...signing]);

      const { stdout } = await submit('payment+18', channelId, seedOf('billing'));
      expect(await read('/transactions/payment+18?payload')).toMatchObject({
        authorVerified: true,
        payload: Buffer.from('pay 5 €').toString('base64'),
      });
      expect((await submit('payment+18', channelId, seedOf('billing'))).stdout).toBe(stdout);

      // The items are a Python expression.
      const submitAtomic = async (items: string, user = 'billing') => {
        const code = `import json, runpy, sys
example = runpy.run_path(sys.argv[1])
author = example["read_author"](sys.argv[4])
try:
    print(json.dumps(example["submit_atomic"](sys.argv[2], "signed", ${items}, channel_id=sys.argv[3], author=author)))
except example["Rejected"] as error:
    print(json.dumps({"message": str(error), "conflicts": error.conflicts}))`;
        const parameters = [exampleAt('submit.py'), url, channelId, seedOf(user)];
        return JSON.parse((await run(PYTHON, ['-c', code, ...parameters])).stdout);
      };
      const transfer = (id: string, after: number) =>
        `[{"id": "${id}", "payload": bytes([255, 0])}, {"key": "account-7", "after": ${after}, "payload": b"-5"}]`;
      for (const duplicate of [false, true]) {
        expect(await submitAtomic(transfer('payment-19', 0))).toMatchObject([
          { id: 'payment-19', index: 0, duplicate },
          { id: 'account-7@1', index: 1, duplicate },
        ]);
      }
      expect(await read('/transactions/payment-19?payload')).toMatchObject({
        authorVerified: true,
        payload: '/wA=',
      });
      expect(await submitAtomic(transfer('payment-20', 0))).toMatchObject({
        message: expect.stringMatching(/^BATCH_CONFLICT/),
        conflicts: [{ id: 'account-7@1' }],
      });
      expect(await submitAtomic(transfer('payment-20', 1), 'mallory')).toMatchObject({
        message: expect.stringMatching(/^NOT_A_WRITER/),
      });
      await expect(submitAtomic('[{"key": "account-7", "payload": b"-5"}]')).rejects.toThrow(
        'ValueError: Each item needs',
      );

      await expect(submit('a')).rejects.toThrow('Rejected: NOT_SIGNED');
      await expect(submit('a', channelId, seedOf('mallory'))).rejects.toThrow('NOT_A_WRITER');
      await expect(submit('a', '0'.repeat(64), seedOf('billing'))).rejects.toThrow(
        'Rejected: CHANNEL_MISMATCH',
      );
      await expect(submit('a', seedOf('billing'))).rejects.toThrow('ValueError: The channel id');
      const seed = readFileSync(seedOf('billing'), 'utf8');
      writeFileSync(
        seedOf('typo'),
        `${seed.slice(0, 9)}${seed[9] === 'A' ? 'B' : 'A'}${seed.slice(10)}`,
      );
      await expect(submit('a', channelId, seedOf('typo'))).rejects.toThrow(
        'not contain a valid seed',
      );
    },
    120_000,
  );

  describe.skipIf(!existsSync(PYTHON))('in Python over REST', () => {
    /** `payload` is a Python expression. */
    function submitOnce(url: string, payload = 'b"x"', env = process.env) {
      const code = `import runpy, sys; runpy.run_path(sys.argv[1])["submit"](sys.argv[2], "mychannel", "a", ${payload}, 0)`;
      return run(PYTHON, ['-c', code, exampleAt('submit.py'), url], { env });
    }

    async function startProxy(listener: RequestListener): Promise<string> {
      const proxy = createServer(listener).listen(0, '127.0.0.1');
      onTestFinished(() => void proxy.close());
      await once(proxy, 'listening');
      return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    }

    test.each([
      [301, /ValueError: Cannot use .* redirects to http/],
      [302, /OutcomeUnknown: .* redirects to http/],
      [413, /Rejected: TRANSACTION_TOO_LARGE: .*HTTP 413/],
    ])('reports status %i from a proxy', { timeout: 60_000 }, async (status, expected) => {
      const url = await startProxy((request, response) => {
        const location = `${cluster.clusterJson().console}${request.url}`;
        request.resume().on('end', () => response.writeHead(status, { location }).end());
      });
      await expect(submitOnce(url)).rejects.toThrow(expected);
    });

    test('keeps the cause of an unknown outcome', async () => {
      const error = { code: 'OUTCOME_UNKNOWN', cause: 'FROZEN', retryable: true, message: 'Wait.' };
      const url = await startProxy((request, response) => {
        const reply = JSON.stringify({ status: 504, error });
        request.resume().on('end', () => response.writeHead(504).end(reply));
      });
      await expect(submitOnce(url)).rejects.toThrow(/OutcomeUnknown: Wait\..* Cause: FROZEN/);
    }, 60_000);

    test('reaches a local gateway although HTTP_PROXY is set', async () => {
      const proxy = await startProxy((_, response) => response.writeHead(413).end());
      const env = { ...process.env, http_proxy: proxy, no_proxy: '', NO_PROXY: '' };
      const url = cluster.clusterJson().console!;
      await expect(submitOnce(url, 'b""', env)).rejects.toThrow('EMPTY_TRANSACTION');
      await expect(submitOnce('http://gateway.test', 'b""', env)).rejects.toThrow('HTTP 413');
      const words = [exampleAt('follow.py'), url, 'Not-Valid!', ':memory:'];
      await expect(run(PYTHON, words, { env })).rejects.toThrow(/BAD_|CHANNEL_/);
    }, 60_000);

    test('does not accept a lookup as a receipt if the proxy follows a redirect', async () => {
      const url = await startProxy(async (request, response) => {
        const lookup = await fetch(`${cluster.clusterJson().console}${request.url}`);
        response.end(await lookup.text());
      });
      await expect(submitOnce(url)).rejects.toThrow(/OutcomeUnknown: .*HTTP 200/);
    }, 60_000);

    test('prints the cause while a stream is waiting, and keeps reading', async () => {
      const eventOf = (name: string, code: string) =>
        `event: ${name}\ndata: {"error":{"code":"${code}","message":"Why.","retryable":false}}\n\n`;
      const url = await startProxy((_, response) => {
        response.writeHead(200, { 'content-type': 'text/event-stream' });
        response.end(eventOf('waiting', 'NOT_AUTHENTICATED') + eventOf('ended', 'CHANNEL_REMOVED'));
      });
      await expect(runPython('follow.py', [url, 'mychannel', ':memory:'])).rejects.toThrow(
        'Waiting: NOT_AUTHENTICATED: Why.\nRejected: CHANNEL_REMOVED',
      );
    }, 60_000);

    test('does not accept a login page as an empty stream', async () => {
      const url = await startProxy((_, response) => {
        response.writeHead(200, { 'content-type': 'text/html' }).end('<html>');
      });
      const code = 'import runpy, sys; runpy.run_path(sys.argv[1])["connect"](sys.argv[2], "", "")';
      await expect(run(PYTHON, ['-c', code, exampleAt('follow.py'), url])).rejects.toThrow(
        'returned text/html instead of an event stream',
      );
    }, 60_000);

    test.each([
      [301, /Rejected: Cannot use .* redirects to http/],
      [302, /HTTPException: .* redirects to http/],
    ])(
      'keeps the token of a stream from the target of redirect %i',
      { timeout: 60_000 },
      async (status, expected) => {
        const tokens: unknown[] = [];
        const location = await startProxy(({ headers }, response) => {
          tokens.push(headers.authorization);
          response.end();
        });
        const url = await startProxy((_, response) =>
          response.writeHead(status, { location }).end(),
        );
        const code =
          'import runpy, sys; runpy.run_path(sys.argv[1])["connect"](sys.argv[2], "", "")';
        const env = { ...process.env, CAIRN_TOKEN: 'secret' };
        const failure = await run(PYTHON, ['-c', code, exampleAt('follow.py'), url], { env }).catch(
          String,
        );
        expect(tokens).toEqual([]);
        expect(failure).toMatch(expected);
      },
    );

    test('does not retry a local mistake', async () => {
      const url = cluster.clusterJson().console!;
      await expect(submitOnce(url, '"x"')).rejects.toThrow('must be bytes, not str');
      await expect(submitOnce(url.replace('http', 'htp'))).rejects.toThrow('unknown url type');
      for (const wrong of [`${url}x`, url.replace('http', 'https')]) {
        await expect(submitOnce(wrong)).rejects.toThrow(`ValueError: Cannot use ${wrong}`);
        const following = runPython('follow.py', [wrong, 'mychannel', ':memory:']);
        await expect(following).rejects.toThrow(`Rejected: Cannot use ${wrong}`);
      }
    }, 60_000);

    test('trims its token, and keeps the text of a proxy error or a network error', async () => {
      const url = await startProxy(({ headers }, response) => {
        if (headers.authorization === 'Bearer secret') response.writeHead(502).end('no upstream');
        else response.destroy();
      });
      const env = { ...process.env, CAIRN_TOKEN: 'secret\n' };
      await expect(submitOnce(url, 'b"x"', env)).rejects.toThrow(/HTTP 502 .*no upstream/);
      await expect(submitOnce(url)).rejects.toThrow(/OutcomeUnknown: .*(closed|reset|pipe)/);
    }, 60_000);
  });

  test.skipIf(!hasGo)('in Go submits, reads and verifies', async () => {
    const { stdout } = await runGo(['run', exampleAt('cairn.go'), ...words]);
    expect(stdout).toMatch(verified);
  });
});

/** Acts as a lying orderer whose receipt refers to the last of these blocks. */
async function respondWith(url: string, blocks: readonly Uint8Array[], channelId: string) {
  const connection = await connect({ servers: url, user: 'orderer', pass: 'orderer' });
  connection.subscribe('cairn.mychannel.submit', {
    callback: (_, message) => {
      const receipt = { status: 200, channelId, id: 'x', block: blocks.length - 1, index: 0 };
      message.respond(JSON.stringify(receipt));
    },
  });
  connection.subscribe('cairn.mychannel.fetch', {
    callback: (_, message) => void message.respond(blocks[Number(message.string())]),
  });
  await connection.flush();
  return connection;
}

describe('a program in another language', () => {
  const path = join(checkout, 'test', 'vectors', 'chains.json');
  const { channelId, chain: hex, faults } = JSON.parse(readFileSync(path, 'utf8'));
  const chain: Uint8Array[] = hex.map((block: string) => Buffer.from(block, 'hex'));
  // The example programs check these rules. All other rules are checked only by followers.
  const known =
    /^(SIGNATURE|PROPOSER|NUMBER|CHANNEL_ID|PREVIOUS_HASH|CONFIG_NUMBER|ROOT|CONFIG_SHAPE)$/;
  const [genesis, ...others] = chain as [Uint8Array, ...Uint8Array[]];
  const changedGenesis = Buffer.from(genesis);
  changedGenesis[400]! ^= 1;
  // Simulates a malicious broker that has none of the channel's keys. The broker signs with its own
  // key, and lists that key in a fake configuration.
  const broker = nodeCrypto.createSigner(nodeCrypto.sha256(utf8('broker')));
  const signedByBroker = (configNumber: number): Uint8Array => {
    const { header, hash } = orThrow(decodeBlock(nodeCrypto, chain[configNumber]!));
    const next = { number: parseBlockNumber(header.number + 1), previousHash: hash, configNumber };
    const part = encodeBodyTransaction({ id: parseTxId('x'), payload: utf8('x') });
    return buildBlock({
      crypto: nodeCrypto,
      signer: broker,
      parts: [part],
      header: {
        ...header,
        kind: 'data',
        proposer: 1,
        channelId: asHash(Buffer.from(channelId, 'hex')),
        ...next,
        configNumber: parseBlockNumber(configNumber),
      },
    }).bytes;
  };
  const otherBody = Buffer.from(
    Buffer.from(genesis)
      .toString('latin1')
      .replaceAll(/U[A-Z2-7]{55}/g, encodeKey(broker.publicKey)),
    'latin1',
  );
  const cases: [string, Uint8Array[]][] = [
    ['a changed block 0', [changedGenesis, others[0]!]],
    ['other keys under the header of block 0', [otherBody, signedByBroker(0)]],
    ['a data block named as the configuration', [genesis, others[0]!, signedByBroker(1)]],
    ...faults
      .filter(({ reason }: { reason: string }) => known.test(reason))
      .map(({ name, after, block }: { name: string; after: number; block: string }) => [
        name,
        [...chain.slice(0, after + 1), Buffer.from(block, 'hex')],
      ]),
  ];

  let server: TestNatsServer;
  let folder: GuardedDirectory;
  let words: string[];
  beforeAll(async () => {
    const signer = nodeCrypto.createSigner(nodeCrypto.sha256(utf8('reader')));
    const users = `{ nkey: ${encodeKey(signer.publicKey)} }, { user: orderer, password: orderer }`;
    server = await startNatsServer({ configuration: `authorization { users = [${users}] }` });
    folder = makeGuardedDirectory('cairn-languages-');
    const seed = join(folder.path, 'reader.nk');
    writeFileSync(seed, encodeSeed(nodeCrypto.sha256(utf8('reader'))));
    words = [server.url, seed, 'reader', 'mychannel', 'x'];
    if (hasGo) await runGo(['build', '-o', join(folder.path, 'cairn'), exampleAt('cairn.go')]);
  });
  afterAll(async () => {
    await server?.stop();
    await folder?.remove();
  });

  test.each(cases)('rejects %s', async (_, blocks) => {
    const orderer = await respondWith(server.url, blocks, channelId);
    const rejection = expect.objectContaining({
      stderr: expect.stringMatching(/does not verify: /),
    });
    if (hasPython) await expect(runPython('cairn.py', words)).rejects.toEqual(rejection);
    if (hasGo) await expect(run(join(folder.path, 'cairn'), words)).rejects.toEqual(rejection);
    await orderer.close();
  });

  test('accepts every valid block', async () => {
    const orderer = await respondWith(server.url, chain, channelId);
    const rejection = expect.objectContaining({
      stderr: expect.stringMatching(/another transaction/),
    });
    if (hasPython) await expect(runPython('cairn.py', words)).rejects.toEqual(rejection);
    if (hasGo) await expect(run(join(folder.path, 'cairn'), words)).rejects.toEqual(rejection);
    await orderer.close();
  });
});

test('the worked example has the bytes and hashes of its vector', () => {
  const page = readFileSync(join(checkout, 'docs', 'reference', 'format.md'), 'utf8');
  const vectors = readFileSync(join(checkout, 'test', 'vectors', 'chains.json'), 'utf8');
  const block = Buffer.from(JSON.parse(vectors).chain[1], 'hex');
  const rows = [...page.matchAll(/^ *(\d+) {2}([0-9a-f]+)…? +\S/gm)];
  expect(rows.length).toBeGreaterThan(15);
  for (const [, at, bytes = ''] of rows) {
    const found = block.subarray(Number(at), Number(at) + bytes.length / 2).toString('hex');
    expect(found, `at ${at}`).toBe(bytes);
  }
  const hash = createHash('sha256').update(Uint8Array.of(2)).update(block.subarray(0, 142));
  expect(page.replace(/\s+/g, ' ')).toContain(`block hash \`${hash.digest('hex')}\``);
});
