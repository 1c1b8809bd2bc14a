/** `cairn verify --proof`: its messages say what to run next. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  encodeBodyTransaction,
  formatNote,
  parseTxId,
  proveTransaction,
  toHex,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto as crypto, exitCodes } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { ModelChannel, stateOf } from '@cairn/test/support/model-channel';
import { channelWithoutHandover } from '@cairn/test/support/recovered-channel';
import { cairn } from '@cairn/test/support/session';
import type { Receipt } from '@cairn/transport';
import { expect, test } from 'vitest';
import { checkEmbeddedProof } from '../../src/verify/proof.ts';

const part = (id: string, payload: string): Uint8Array =>
  encodeBodyTransaction({ id: parseTxId(id), payload: utf8(payload) });

function provenTransaction(channel = new ModelChannel()) {
  channel.grow(3);
  const folder = temporaryFolder();
  const proof = join(folder, 'order.tlog-proof');
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  writeFileSync(proof, proveTransaction(source, channel.blocks.at(-1)!, 0, []));
  return { channel, folder, proof };
}

test('without --genesis, the error names the genesis file, or the command that writes that file', async () => {
  const { channel, folder, proof } = provenTransaction();
  const words = ['verify', '--proof', proof, '--dir', folder];
  const elsewhere = await cairn(words);
  expect([elsewhere.exitCode, elsewhere.notes]).toEqual([
    exitCodes.usage,
    expect.stringContaining(
      `Add "--genesis mychannel.genesis"; create that file with "cairn fetch 0 -c mychannel --out mychannel.genesis --dir ${folder}".`,
    ),
  ]);
  const kept = join(folder, 'channels', 'mychannel.genesis');
  mkdirSync(join(folder, 'channels'));
  writeFileSync(kept, channel.genesis);
  expect((await cairn(words)).notes).toContain(`Add "--genesis ${kept}".`);
  expect((await cairn([...words, '--genesis', kept])).exitCode).toBe(exitCodes.done);
});

test("a proof that is embedded in a receipt must be for the receipt's transaction", () => {
  const { channel, proof } = provenTransaction();
  const { hash, header } = channel.blocks.at(-1)!;
  const position = { block: header.number, index: 0, blockHash: toHex(hash) };
  const receipt: Receipt = {
    status: 200,
    channel: 'mychannel',
    channelId: toHex(channel.blocks[0]!.hash),
    id: 'tx-3-a',
    ...position,
    duplicate: false,
    proof: readFileSync(proof, 'utf8'),
  };
  const { genesis } = channel;
  expect(checkEmbeddedProof(receipt, genesis)).toBe(null);
  expect(checkEmbeddedProof({ ...receipt, id: 'tx-3-b', index: 1 }, genesis)).toBe(
    'its proof is for tx-3-a, transaction 0 of block 3, not transaction 1 of block 3',
  );
  const cut = { ...receipt, proof: receipt.proof!.slice(0, -20) };
  expect(checkEmbeddedProof(cut, genesis)).toMatch(/^its proof is not valid: /);
});

test('a message never echoes a channel name that a shell would execute', async () => {
  const { folder, proof } = provenTransaction();
  writeFileSync(proof, `c2sp.org/tlog-proof@v1\n\ncairn/$(reboot)/${'a'.repeat(64)}\n`);
  const { notes } = await cairn(['verify', '--proof', proof, '--dir', folder]);
  expect(notes).toContain(`"cairn fetch 0 -c CHANNEL --out CHANNEL.genesis --dir ${folder}"`);
});

test('after a recovery, --state supplies the voters that cannot be derived from block 0', async () => {
  const { channel, state } = await channelWithoutHandover();
  const { folder, proof } = provenTransaction(channel);
  const [genesisFile, stateFile] = [join(folder, 'block0'), join(folder, 'mychannel.state')];
  writeFileSync(genesisFile, channel.genesis);
  writeFileSync(stateFile, `${state}\n`);
  const words = ['verify', '--proof', proof, '--genesis', genesisFile];
  expect((await cairn(words)).exitCode).toBe(exitCodes.verificationFailed);
  expect(await cairn([...words, '--state', stateFile])).toMatchObject({
    exitCode: exitCodes.done,
    out: expect.stringContaining('signed by   orderer4, orderer5, orderer6'),
  });
  const { notes } = await cairn([...words, '--state', genesisFile]);
  expect(notes).toContain(`${genesisFile} is a genesis block. Pass it as --genesis.`);
});

test('the output shows what was proved, when, and which keys signed it', async () => {
  const channel = new ModelChannel();
  channel.append(
    part('deed', 'one\ntwo'),
    part('bytes', '\u0000'),
    part('long', 'x'.repeat(5_000)),
  );
  const folder = temporaryFolder();
  const genesis = join(folder, 'block0');
  writeFileSync(genesis, channel.genesis);
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const shown = async (position: number): Promise<string> => {
    const proof = join(folder, `${position}.tlog-proof`);
    writeFileSync(proof, proveTransaction(source, channel.blocks[1]!, position, []));
    return (await cairn(['verify', '--proof', proof, '--genesis', genesis])).out;
  };
  expect(await shown(0)).toBe(`✓ deed is transaction 0 of block 1 of mychannel.
  payload     one
              two
  time        before 2026-11-18T11:06:41.000Z, by the clocks of the voters
              2026-11-18T11:06:40.001Z, according to a single orderer
  signed by   orderer1, orderer2, orderer3
  based on    2 keys, a majority of the 3 voters of block 0
  channel id  ${channel.channelId}`);
  expect(await shown(1)).toContain('1 byte of binary data');
  expect(await shown(2)).toContain('(5,000 bytes; use --json for the full payload)');
});

test('if a proof is valid from block 0 but not from the trusted state, the error explains how to get a new proof', async () => {
  const { channel, folder, proof } = provenTransaction();
  channel.exchange([
    [4, 0],
    [5, 0],
    [6, 0],
  ]);
  const { checkpoint, trust } = stateOf(channel);
  const [genesis, state] = [join(folder, 'block0'), join(folder, 'new state')];
  writeFileSync(genesis, channel.genesis);
  const configBlock = Buffer.from(trust.block.bytes).toString('base64');
  const { channelId } = channel;
  const fields = { version: 1, channelId, configBlock, checkpoint: formatNote(checkpoint!) };
  writeFileSync(state, JSON.stringify(fields));
  const words = ['verify', '--proof', proof, '--genesis', genesis];
  expect((await cairn(words)).exitCode).toBe(exitCodes.done);
  const { exitCode, notes } = await cairn([...words, '--state', state]);
  expect(exitCode).toBe(exitCodes.verificationFailed);
  expect(notes).toMatch(
    /^cairn: The keys that signed this proof cannot be reached from your trusted state\./,
  );
  expect(notes).toContain(`cairn prove tx-3-a -c mychannel --state '${state}' --out ${proof}`);
});
