/**
 * A light client against a model cluster that changes voters and keys, with orderers that lag, lie
 * or omit data.
 */
import { createServer } from 'node:http';
import {
  blockConsistency,
  formatUpdate,
  judgeEvidence,
  orThrow,
  proveHeader,
  proveTransaction,
  type SignedCheckpoint,
  toHex,
  treeRoot,
  utf8,
  type Verifier,
  votersOf,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { listenDuringTest } from '@cairn/test/support/listen';
import { repliesOf as honest, ModelChannel, type Serve } from '@cairn/test/support/model-channel';
import { errorOf } from '@cairn/test/support/rejection';
import { CairnError } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import type { ForkError } from '../../src/verify/fork-error.ts';
import { LightClient, type LightClientOptions } from '../../src/verify/light-client.ts';
import { fetchFromLog } from '../../src/verify/light-http.ts';
import type { LightFetch } from '../../src/verify/tree-source.ts';
import { verifyProof } from '../../src/verify/verify-proof.ts';

const over =
  (serve: Serve): LightFetch =>
  async (request) => {
    const reply = serve(request);
    return typeof reply === 'string' ? utf8(reply) : reply;
  };

function lightClient(
  channel: ModelChannel,
  serve: Serve = honest(channel),
  options: Partial<LightClientOptions> = {},
): LightClient {
  const now = () => channel.timeS * 1000 + 1_000;
  return new LightClient({ genesis: channel.genesis, fetch: over(serve), now, crypto, ...options });
}

const failureOf = (client: LightClient) => errorOf(client.update());
const codeOf = async (client: LightClient): Promise<string> => (await failureOf(client)).code;

describe('a light client', () => {
  test('derives the certified height from block 0 alone, and follows it', async () => {
    const channel = new ModelChannel();
    const client = lightClient(channel);
    for (const blocks of [0, 1, 6, 300]) {
      channel.grow(blocks);
      const head = await client.update();
      expect(head).toMatchObject({ channel: 'mychannel', height: channel.size });
      expect(head.root).toBe(toHex(treeRoot(crypto, channel.read, channel.size)));
      expect(head.signedAtMs).toBe(channel.timeS * 1000);
    }
  });

  test('tracks changes of voters and keys, and can resume from its saved state', async () => {
    const channel = new ModelChannel();
    let client = lightClient(channel);
    const sets = [
      [
        [1, 0],
        [2, 0],
        [4, 0],
      ],
      [
        [4, 0],
        [5, 0],
        [6, 0],
      ],
      [
        [4, 1],
        [5, 0],
        [6, 0],
      ],
      [
        [4, 1],
        [5, 1],
        [7, 0],
        [8, 0],
        [9, 0],
      ],
    ] as const;
    for (const voters of sets) {
      channel.grow(3);
      channel.exchange(voters);
      channel.grow(2);
      client = lightClient(channel, honest(channel), { state: client.state });
      expect((await client.update()).height).toBe(channel.size);
      expect(client.trust.config).toEqual(channel.config);
    }
    // A client that was offline the whole time arrives at the same voters.
    const late = lightClient(channel);
    await late.update();
    expect(late.trust.config).toEqual(channel.config);
  });

  test('rejects the proof of another block, and a block that the signed tree lacks', async () => {
    const [channel, fork] = [new ModelChannel(), new ModelChannel()];
    channel.grow(4);
    fork.exchange([
      [1, 0],
      [2, 0],
      [4, 0],
    ]);
    fork.grow(4);
    const number = fork.size - 2;
    channel.grow(fork.size - channel.size);
    const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
    const client = lightClient(channel);
    const genuine = channel.blocks[number]!;
    const { hash } = await client.verifyBlock(number, proveHeader(source, genuine));
    expect(toHex(hash)).toBe(toHex(genuine.hash));
    for (const block of [channel.blocks[number - 1]!, fork.blocks[number]!]) {
      const { message } = await errorOf(client.verifyBlock(number, proveHeader(source, block)));
      expect(message).toContain(`the proof is not for block ${number}`);
    }
  });

  test('no longer trusts voters that were replaced', async () => {
    const channel = new ModelChannel();
    channel.exchange([
      [3, 0],
      [4, 0],
      [5, 0],
    ]);
    const former = votersOf(new ModelChannel().config).slice(0, 2);
    const client = lightClient(channel);
    await client.update();
    channel.grow(1);
    const stolen = channel.checkpoint({ by: former });
    const forge: Serve = (request) =>
      request.startsWith('update')
        ? formatUpdate(
            channel.size - 1,
            blockConsistency(crypto, channel.read, channel.size - 1, channel.size),
            stolen,
          )
        : honest(channel)(request);
    expect(await codeOf(lightClient(channel, forge, { state: client.state }))).toBe('PIN_NEEDED');
  });
});

describe('a false reply to a light client', () => {
  const channel = new ModelChannel();
  channel.grow(20);

  test('is dropped, and another orderer is tried', async () => {
    const replies: Serve[] = [
      () => null,
      () => 'nonsense',
      (request) => String(honest(channel)(request)).replace('\n21\n', '\n22\n'),
    ];
    const serve: Serve = (request) => (replies.shift() ?? honest(channel))(request);
    expect((await lightClient(channel, serve).update()).height).toBe(21);
  });

  test('from every orderer fails the update and leaves the state unchanged', async () => {
    const client = lightClient(channel);
    await client.update();
    const { state } = client;
    for (const serve of [() => null, () => '', () => new Uint8Array([255])]) {
      const deceived = lightClient(channel, serve, { state });
      expect(await codeOf(deceived)).toBe('VERIFICATION_FAILED');
      expect(deceived.state).toBe(state);
    }
  });

  test('about the last block or its configuration is dropped', async () => {
    const other = new ModelChannel();
    other.grow(20, 'another');
    for (const kind of ['proof', 'tile']) {
      const changed = new ModelChannel();
      changed.exchange([
        [1, 0],
        [2, 0],
        [4, 0],
      ]);
      const serve: Serve = (request) => honest(request.startsWith(kind) ? other : changed)(request);
      expect(await codeOf(lightClient(changed, serve)), kind).toBe('VERIFICATION_FAILED');
    }
  });
});

describe('two conflicting histories', () => {
  /** Both histories start with the same ten blocks. */
  function split(leftBlocks: number, rightBlocks: number) {
    const [left, right] = [new ModelChannel(), new ModelChannel()];
    for (const each of [left, right]) each.grow(9);
    left.grow(leftBlocks);
    right.grow(rightBlocks, 'another');
    return [left, right] as const;
  }

  test.each([
    ['longer', 5, 9],
    ['longer, where the proof omits the old root', 6, 9],
    ['of the same size', 5, 5],
    ['shorter', 9, 5],
  ])('are detected, with evidence, if the second history is %s', async (_, first, second) => {
    const [left, right] = split(first, second);
    const client = lightClient(left);
    await client.update();
    // If the second tree is smaller, the client checks it against the tiles of the first tree.
    const serve: Serve = (request) =>
      honest(request.startsWith('tile') && second < first ? left : right)(request);
    const error = await failureOf(lightClient(left, serve, { state: client.state }));
    expect(error.code).toBe('FORKED');
    const result = orThrow(judgeEvidence(crypto, (error as ForkError).evidence));
    expect(result.liars.map(({ name }) => name)).toEqual(
      [1, 2, 3].map((id) => `cairn/orderer${id}`),
    );
  });

  test('are detected even by concurrent updates', async () => {
    const [left, right] = split(5, 9);
    let updates = 0;
    const serve: Serve = (request) => {
      if (request.startsWith('update')) updates++;
      return honest(updates === 1 ? left : right)(request);
    };
    const client = lightClient(left, serve);
    const [first, second] = await Promise.all([client.update(), failureOf(client)]);
    expect(second.code).toBe('FORKED');
    expect(client.checkpoint?.size).toBe(first.height);
  });

  test('are not reported if an orderer is only lagging', async () => {
    const [channel] = split(9, 0);
    const client = lightClient(channel);
    await client.update();
    const behind = lightClient(channel, honest(channel, 12), { state: client.state });
    const all: Serve = (request) =>
      honest(channel, request.startsWith('update') ? 12 : undefined)(request);
    expect(await codeOf(behind)).toBe('STALE');
    expect(await codeOf(lightClient(channel, all, { state: client.state }))).toBe('STALE');
  });
});

describe('without signatures from a majority', () => {
  test('that are at most five minutes old, the newest checkpoint is reported as stale', async () => {
    const channel = new ModelChannel();
    channel.grow(3);
    const now = () => (channel.timeS + 301) * 1000;
    const client = lightClient(channel, honest(channel), { now });
    expect(await codeOf(client)).toBe('STALE');
    expect((await client.update({ maxAgeMs: 400_000 })).height).toBe(4);
  });

  test('for a change of voters, the application must supply a trusted checkpoint, but only once', async () => {
    const channel = new ModelChannel();
    channel.exchange([
      [4, 0],
      [5, 0],
      [6, 0],
    ]);
    channel.grow(10);
    const silent: Serve = (request) =>
      request.startsWith('handover') ? null : honest(channel)(request);
    const client = lightClient(channel, silent);
    expect(await codeOf(client)).toBe('PIN_NEEDED');
    const { text: checkpoint } = channel.checkpoint({ size: channel.size - 3 });
    const pinned = lightClient(channel, silent, { checkpoint, state: client.state });
    expect((await pinned.update()).height).toBe(channel.size);
    const next = lightClient(channel, silent, { state: pinned.state });
    expect((await next.update()).height).toBe(channel.size);

    const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
    const proof = proveTransaction(source, channel.blocks.at(-1)!, 0, []);
    const { genesis } = channel;
    expect(() => verifyProof(proof, { genesis })).toThrow(/0 of the 3 voters/);
    expect(verifyProof(proof, { genesis, state: next.state }).block).toBe(channel.size - 1);
  });
});

test("a light client verifies each member's note once, and an altered note again", async () => {
  const channel = new ModelChannel();
  channel.grow(3);
  let verifications = 0;
  const createVerifier = (key: Uint8Array): Verifier => {
    const { publicKey, verify } = crypto.createVerifier(key);
    return { publicKey, verify: (...signed) => ++verifications > 0 && verify(...signed) };
  };
  const client = lightClient(channel, honest(channel), { crypto: { ...crypto, createVerifier } });
  const proofWith = (checkpoint: SignedCheckpoint): string =>
    proveHeader({ crypto, read: channel.read, checkpoint }, channel.blocks[2]!);
  const voters = votersOf(channel.config);
  // The first of the signers also signs as the log.
  const notes = [voters, voters.toReversed()].map((by) => channel.checkpoint({ by }));
  for (const note of notes) await client.verifyBlock(2, proofWith(note));
  expect(verifications).toBe(8);
  for (const note of notes) await client.verifyBlock(2, proofWith(note));
  expect(verifications).toBe(8);

  const [first, ...others] = notes[0]!.signatures;
  const altered = { ...first!, signature: first!.signature.toReversed() };
  const proof = proofWith({ ...notes[0]!, signatures: [altered, ...others] });
  expect((await errorOf(client.verifyBlock(2, proof))).code).toBe('VERIFICATION_FAILED');
});

test('a light client reads a channel over HTTP, as gateways serve it', async () => {
  const channel = new ModelChannel();
  channel.exchange([
    [1, 0],
    [4, 0],
    [5, 0],
  ]);
  const respond = honest(channel);
  const server = createServer(({ url = '' }, response) => {
    const [, kind, ...rest] = url.replace('/log', '').split('/');
    const found = respond(kind === 'tile' ? `tile/${rest.join('/')}` : `${kind} ${rest}`);
    if (found === null) response.writeHead(404);
    response.end(found === null ? '{}' : Buffer.from(found));
  });
  const port = await listenDuringTest(server);
  const log = `http://127.0.0.1:${port}/log/`;
  const client = lightClient(channel, honest(channel), { fetch: fetchFromLog(log) });
  expect((await client.update()).height).toBe(channel.size);
  expect(client.trust.config).toEqual(channel.config);
  const lost = lightClient(channel, honest(channel), { fetch: fetchFromLog(`${log}nothing`) });
  server.closeAllConnections();
  server.close();
  expect(await codeOf(lost)).toBe('NO_ANSWER');
});

test("a corrupt state, or another channel's state, is rejected", () => {
  const channel = new ModelChannel();
  const other = new ModelChannel([[7, 0]]);
  const { state } = lightClient(other);
  for (const text of ['', '{}', 'null', state, state.replace('1', '2')]) {
    expect(() => lightClient(channel, honest(channel), { state: text })).toThrow(CairnError);
  }
});
