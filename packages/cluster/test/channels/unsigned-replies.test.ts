/** Checks that administrators sign nothing that is built only from an orderer's unsigned replies. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Approval, type ChannelSettings, toHex } from '@cairn/ledger';
import { temporaryFolder } from '@cairn/test/support/folder';
import { createMemoryBroker } from '@cairn/test/support/memory';
import { firstVoters, ModelChannel, repliesOf } from '@cairn/test/support/model-channel';
import { serveScriptedChannel } from '@cairn/test/support/scripted-channel';
import { cairnError, headerNames, rejection, subjectsOf } from '@cairn/transport';
import { expect, onTestFinished, test } from 'vitest';
import { loadSigners } from '../../src/channels/approvals.ts';
import { sendChange } from '../../src/channels/change.ts';
import { resolveNewMember } from '../../src/channels/member-keys.ts';
import { createQueries } from '../../src/channels/queries.ts';
import { deleteCopies } from '../../src/channels/stale-copies.ts';
import { readConfirmedState } from '../../src/channels/state.ts';
import { createConnection } from '../../src/connection.ts';
import { generateMissingKeys, publicKeyOf } from '../../src/directory/keys.ts';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

/** Serves a running `mychannel` under `servedAs`, and records the requests to the orderer. */
function scriptedCluster({ servedAs = 'mychannel', hasAdministrator = true } = {}) {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  generateMissingKeys(clusterDir, ['admin', 'orderer1', 'stranger']);
  const administrators = hasAdministrator ? loadSigners({}, clusterDir) : [];
  const blocks = new ModelChannel(firstVoters, 'mychannel', administrators);
  const broker = createMemoryBroker();
  const bus = broker.connect({ name: 'orderer1' });
  const subjects = subjectsOf();
  const story = () => ({ blocks, height: blocks.size, tree: repliesOf(blocks) });
  serveScriptedChannel(bus, servedAs, 'orderer1', story);
  const requests: { ended?: { approvals: Approval[] }; approvals?: Approval[] }[] = [];
  const key = publicKeyOf(clusterDir.signingSeed('stranger'));
  const reply = {
    ...{ status: 200, orderer: 'orderer1', key, directory: 1, channel: servedAs, channels: 0 },
    ...{ state: 'active', removed: false, left: [], height: 1, channelId: null, genesis: null },
  };
  for (const verb of ['join', 'leave'] as const) {
    bus.subscribe(subjects.admin('orderer1', verb), (message) => {
      requests.push(JSON.parse(Buffer.from(message.payload).toString()));
      // Like an orderer that missed its removal, reject the first request to leave.
      const isRejected = verb === 'leave' && requests.length % 2 === 1;
      const rejected = rejection('STILL_A_MEMBER');
      const headers = isRejected ? { [headerNames.errorCode]: `${rejected.status}` } : {};
      bus.publish(message.reply!, Buffer.from(JSON.stringify(isRejected ? rejected : reply)), {
        headers,
      });
      bus.flush();
    });
  }
  bus.subscribe(subjects.configure(servedAs), (message) => {
    requests.push(JSON.parse(Buffer.from(message.payload).toString()));
    const rejected = rejection('NOT_APPROVED', { channel: servedAs, channelId: blocks.channelId });
    const headers = { [headerNames.errorCode]: `${rejected.status}` };
    bus.publish(message.reply!, Buffer.from(JSON.stringify(rejected)), { headers });
    bus.flush();
  });
  bus.flush();
  const target = { servers: [], subjects, cluster: null };
  const connection = createConnection(broker.connect({ name: 'admin' }), clusterDir, target);
  onTestFinished(async () => {
    await connection.client.close();
    await bus.close();
  });
  return {
    ...{ clusterDir, blocks, connection, requests, reportedKey: key },
    channel: connection.client.channel(servedAs),
    holder: { orderer: 'orderer1', channel: servedAs, channelId: blocks.channelId },
    joinOrganization: () => write(clusterDir.ownOrganization, '{"name":"acme"}'),
  };
}

const unknown = {
  kind: 'unknown',
  without: [],
  channel: '',
  silent: [],
  error: cairnError('NO_ANSWER'),
} as const;
const removed = { status: 'channelRemoved', state: unknown } as const;

test("deleting one orderer's copy does not sign the removal of the running channel", async () => {
  const { holder, connection, requests } = scriptedCluster();
  const state = await readConfirmedState('mychannel', connection);
  await deleteCopies([{ ...holder, status: 'memberRemoved', state }], {}, connection);
  expect(requests.at(-1)?.ended?.approvals).toEqual([]);
  await deleteCopies([{ ...holder, ...removed }], {}, connection);
  expect(requests.at(-1)?.ended?.approvals).toHaveLength(1);
});

test('removing a channel does not sign the removal of a channel with another name', async () => {
  const { holder, connection, requests } = scriptedCluster({ servedAs: 'old' });
  await deleteCopies([{ ...holder, ...removed }], {}, connection);
  expect(requests.at(-1)?.ended?.approvals).toEqual([]);
});

test('an organization deletes a stale copy without signing a removal', async () => {
  const { holder, connection, requests, joinOrganization } = scriptedCluster();
  joinOrganization();
  await deleteCopies([{ ...holder, ...removed }], {}, connection);
  expect(requests.at(-1)?.ended?.approvals).toEqual([]);
});

test('a new member that runs from the cluster directory must report its own key', async () => {
  const { clusterDir, connection, reportedKey } = scriptedCluster();
  const resolve = () =>
    resolveNewMember('orderer1', 'voter', 'mychannel', createQueries(connection));
  const configure = (name: string) =>
    write(
      clusterDir.ordererFile('orderer1'),
      `keys: {signingSeedFile: ../keys/${name}.signing.nk}`,
    );
  configure('orderer1');
  // Without data here, the orderer runs on another machine, where it may have replaced its key.
  expect(await resolve()).toMatchObject({ key: reportedKey });
  write(join(clusterDir.data('orderer1'), 'data.mdb'), '');
  await expect(resolve()).rejects.toThrow(`orderer1 reports the signing key ${reportedKey}, but`);
  configure('stranger');
  expect(await resolve()).toMatchObject({ key: reportedKey });
});

test('an organization neither adds nor contacts an orderer that no organization file lists', async () => {
  const { connection, requests, joinOrganization, clusterDir } = scriptedCluster();
  joinOrganization();
  write(clusterDir.administrators, `${publicKeyOf(clusterDir.signingSeed('admin'))}\n`);
  await expect(
    resolveNewMember('orderer1', 'voter', 'mychannel', createQueries(connection)),
  ).rejects.toThrow('No organization file lists orderer1');
  expect(requests).toEqual([]);
});

test("an organization's dry run sends no approvals", async () => {
  const { connection, requests, joinOrganization } = scriptedCluster();
  const state = await readConfirmedState('mychannel', connection);
  const freeze = (settings: ChannelSettings) => ({ ...settings, frozen: true });
  const dryRun = () => sendChange(state, freeze, { dryRun: true }, connection);
  await expect(dryRun()).rejects.toMatchObject({ code: 'NOT_APPROVED' });
  joinOrganization();
  expect(await dryRun()).toMatchObject({ receipt: null, isUnsigned: true });
  expect(requests.map(({ approvals }) => approvals?.length)).toEqual([1, 0]);
});

test('a change is based on the verified block that set the settings, whatever the orderer reports', async () => {
  const { blocks, channel } = scriptedCluster({ hasAdministrator: false });
  blocks.exchange(firstVoters.slice(1));
  // The scripted orderer always reports the genesis block.
  expect((await channel.info()).settledBy).toBe(blocks.channelId);
  expect((await channel.configuration()).settledBy).toBe(toHex(blocks.blocks[1]!.hash));
});
