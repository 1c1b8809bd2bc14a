/** Files passed to the wrong option of `cairn verify`. */
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { formatNote, proveTransaction } from '@cairn/ledger';
import { nodeCrypto as crypto, exitCodes } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { listenDuringTest } from '@cairn/test/support/listen';
import { ModelChannel, stateOf } from '@cairn/test/support/model-channel';
import { cairn } from '@cairn/test/support/session';
import { expect, test } from 'vitest';

test('a file passed to the wrong option is identified by its content, however it was saved', async () => {
  const channel = new ModelChannel();
  channel.grow(3);
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const proofText = proveTransaction(source, channel.blocks.at(-1)!, 0, []);
  const folder = temporaryFolder();
  const file = (name: string, content: string | Uint8Array): string => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  const { genesis } = channel;
  const blocks = [
    file('block0', genesis),
    file('damaged', genesis.subarray(0, 200)),
    file('base64', Buffer.from(genesis).toString('base64')),
  ];
  const proofs = [
    file('proof', proofText),
    file('utf16', Buffer.from(`\ufeff${proofText}`, 'utf16le')),
  ];
  const right = await cairn(['verify', '--proof', proofs[0]!, '--genesis', blocks[0]!]);
  expect(right.exitCode).toBe(exitCodes.done);
  for (const block of blocks) {
    const { exitCode, notes } = await cairn(['verify', '--proof', block, '--genesis', proofs[0]!]);
    expect(notes).toContain(`${block} is a genesis block. Pass it as --genesis.`);
    expect(exitCode).toBe(exitCodes.usage);
  }
  for (const proof of proofs) {
    const { notes } = await cairn(['verify', '--proof', proofs[0]!, '--genesis', proof]);
    expect(notes).toContain(`${proof} is a transaction proof. Pass it as --proof.`);
    const evidence = await cairn(['verify', '--evidence', proof]);
    expect(evidence.notes).toContain('--evidence expects evidence, but');
  }
});

test.each([
  ['JSON, not the raw block', () => '{"header": {"number": 0}}'],
  [
    'a block must have at least 206 bytes',
    (genesis: Uint8Array) => Buffer.from([0x01, 0x7b, ...genesis.subarray(2, 100)]),
  ],
  ['saved as text', (genesis: Uint8Array) => Buffer.from(`\ufeff${genesis}`, 'utf16le')],
  ['saved as text', (genesis: Uint8Array) => Buffer.from([0xef, 0xbb, 0xbf, ...genesis])],
])('an unreadable block 0 is reported with the cause: %s', async (cause, spoil) => {
  const path = join(temporaryFolder(), 'block0');
  writeFileSync(path, spoil(new ModelChannel().genesis));
  const { notes, exitCode } = await cairn(['verify', '--genesis', path]);
  expect(notes).toContain(cause);
  const isDamaged = cause.startsWith('a block must');
  expect(exitCode).toBe(isDamaged ? exitCodes.verificationFailed : exitCodes.usage);
});

test('an error in a trusted state or a proof names the file, and explains how to get a new file', async () => {
  const channel = new ModelChannel();
  channel.grow(3);
  const folder = temporaryFolder();
  const file = (name: string, content: string | Uint8Array): string => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  const { channelId } = channel;
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const proofText = proveTransaction(source, channel.blocks.at(-1)!, 0, []);
  const checkpoint = formatNote(stateOf(channel).checkpoint!);
  const whole = JSON.stringify({ version: 1, channelId, configBlock: null, checkpoint });
  const proof = file('proof', proofText);
  const words = ['verify', '--genesis', file('block0', channel.genesis)];
  const state = file('whole', whole);
  expect((await cairn([...words, '--proof', proof, '--state', state])).exitCode).toBe(0);

  const states = {
    empty: '',
    cut: whole.slice(0, 200),
    fields: '{}',
    other: whole.replace(channelId, 'a'.repeat(64)),
    changed: whole.replace('\\n4\\n', '\\n5\\n'),
  };
  for (const [name, text] of Object.entries(states)) {
    const path = file(name, text);
    const { notes, exitCode } = await cairn([...words, '--proof', proof, '--state', path]);
    expect(notes, name).toMatch(/Get (it|the state) again from an administrator: `cairn channel/);
    expect(notes).toMatch(new RegExp(`^cairn: ${path} `));
    expect(exitCode).toBe(text === '' ? exitCodes.usage : exitCodes.verificationFailed);
  }
  for (const text of ['', Buffer.from(proofText).toString('base64')]) {
    const { notes } = await cairn([...words, '--proof', file('bad', text)]);
    expect(notes).toContain('Get the file again');
  }
  const tooMany = await cairn([...words, '--proof', proof, '--signatures', '4']);
  expect(tooMany.notes).toContain('so --signatures can be 3 at most');
  expect(tooMany.notes).not.toContain('newer');
});

test('a wrong file is reported before connecting', async () => {
  const channel = new ModelChannel();
  const wrong = join(temporaryFolder(), 'block0');
  writeFileSync(wrong, channel.genesis);
  let connections = 0;
  const server = createServer((socket) => {
    connections++;
    socket.destroy();
  });
  const port = await listenDuringTest(server);
  const here = ['--dir', temporaryFolder(), '--server', `nats://127.0.0.1:${port}`];
  const commands = [
    ['verify', '--receipt', wrong],
    ['verify', '-c', 'mychannel', '--state', wrong],
    ['prove', 'order-17', '-c', 'mychannel', '--state', wrong],
  ];
  for (const words of commands) {
    expect((await cairn([...words, ...here])).notes).toContain(`${wrong} is a genesis block`);
  }
  expect(connections).toBe(0);
});
