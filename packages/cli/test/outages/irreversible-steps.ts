/**
 * Every step of a command that destroys a key or data, gives up an identity, or writes a block outside
 * normal ordering. Silence, an I/O error, block 0 and `cluster.json` are never the evidence for one.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { administratorName, publicKeyOf, withClusterUser } from '@cairn/cluster';
import { encodeSeed } from '@cairn/ledger';
import { deriveDirectoryId, openLmdbDisk, renumberData, Store } from '@cairn/store';
import { fatal } from '@cairn/test/support/fatal';
import { expect } from 'vitest';
import type { Deployment, Layout } from './deployment.ts';

/** The first byte of the store's record with a channel's name and id. */
const CHANNEL_KEY_PREFIX = '\x02';

type Repair = () => unknown;

export interface Obstacle {
  /** Withholds the evidence, and returns the function that supplies it. */
  readonly arrange: (it: Deployment) => Repair | Promise<Repair>;
  readonly says: RegExp;
  /** Set if the command completes its other steps, and so cannot be repeated. */
  readonly finishes?: true;
}

export interface Step {
  readonly line: string;
  readonly layout?: Layout;
  readonly evidence: string;
  readonly prepare?: (it: Deployment) => unknown;
  readonly obstacles: Readonly<Record<string, Obstacle>>;
  /** `lostKeys` are the public keys whose last seed the command destroyed. */
  readonly isDone: (it: Deployment, lostKeys: readonly string[]) => boolean;
}

/** A channel that a program creates leaves no trace in the cluster directory. */
export async function createTenant(it: Deployment, ...members: string[]): Promise<void> {
  const admins = {
    keys: [publicKeyOf(it.directory().signingSeed(administratorName))],
    required: 1,
  };
  await it.host.drive(
    withClusterUser(it.directory(), administratorName, ({ client }) =>
      client.createChannel('tenant', { members, policies: { admins } }),
    ),
  );
  it.wait(2_000);
}

function stop(it: Deployment, ...names: string[]): Repair {
  it.host.kill(...names);
  it.wait(5_000);
  return () => {
    for (const name of names) if (it.host.orderer(name) === undefined) it.startOrderer(name);
    it.wait(5_000);
  };
}

function overwrite(path: string, content: string | Uint8Array): Repair {
  const before = readFileSync(path);
  writeFileSync(path, content);
  return () => writeFileSync(path, before);
}

const otherSeed = () => `${encodeSeed(new Uint8Array(32).fill(77))}\n`;

/** Restarts an orderer as after a restore, which lets it open its data with any seed. */
export async function restoreWithWrongSeed(it: Deployment, name: string): Promise<Repair> {
  it.host.kill(name);
  await renumberData(it.directory().data(name), deriveDirectoryId(randomBytes(8)));
  const putBack = overwrite(it.directory().signingSeed(name), otherSeed());
  stop(it, name)();
  return () => {
    putBack();
    stop(it, name)();
  };
}

function failReads(it: Deployment, name: string): Repair {
  it.host.unreadable.add(name);
  return () => it.host.unreadable.delete(name);
}

/** Makes a stopped orderer look as if it ran on another machine. */
export function hideData(it: Deployment, name: string): Repair {
  const path = join(it.directory().data(name), 'data.mdb');
  rmSync(path);
  return () => writeFileSync(path, '');
}

/** Writes a real data file, for the commands that copy or convert one. */
async function writeStore(directory: string): Promise<void> {
  mkdirSync(directory, { recursive: true });
  const disk = await openLmdbDisk({ directory, mapBytes: 1024 ** 3, fatal });
  Store.open(disk, { directory: () => 5 });
  await disk.close();
}

const damagedStore = (folder: string): Obstacle => ({
  arrange: (it) => overwrite(it.path(folder, 'data.mdb'), new Uint8Array(65_536).fill(1)),
  says: /data\.mdb/,
});

const majorityDown = (says: RegExp): Obstacle => ({
  arrange: (it) => stop(it, 'orderer2', 'orderer3'),
  says,
});

const lostOneKey: Step['isDone'] = (_, lostKeys) => lostKeys.length === 1;

export const steps: Readonly<Record<string, Step>> = {
  'orderer remove destroys the signing key': {
    line: 'orderer remove orderer4',
    evidence:
      "Every orderer's channels are known, from the orderer or its data, and their leaders list neither the orderer nor its key.",
    isDone: lostOneKey,
    obstacles: {
      'the members of a listed channel are silent': {
        arrange: (it) => stop(it, 'orderer2', 'orderer3', 'orderer4'),
        says: /trade may need orderer4/,
      },
      "it is the stopped only voter of a program's channel": {
        async arrange(it) {
          await createTenant(it, 'orderer4');
          const start = stop(it, 'orderer4');
          return async () => {
            start();
            await it.must('member replace orderer4 orderer5 --all');
          };
        },
        says: /tenant may need orderer4.*Start orderer4/,
      },
      'it is silent, and its data is on another machine': {
        arrange(it) {
          stop(it, 'orderer4');
          return hideData(it, 'orderer4');
        },
        says: /was kept because.*orderer4 did not respond and has no data on this machine/,
        finishes: true,
      },
      'its data is unreadable': {
        arrange: (it) => failReads(it, 'orderer4'),
        says: /was kept because the data of orderer4 is unreadable/,
        finishes: true,
      },
      'another orderer is silent, and its data is unreadable': {
        arrange(it) {
          stop(it, 'orderer5');
          return failReads(it, 'orderer5');
        },
        says: /was kept because.*orderer5 did not respond and its data is unreadable/,
        finishes: true,
      },
      'it runs without the channels of a damaged data file': {
        arrange(it) {
          const path = join(it.directory().data('orderer4'), 'damaged-1790000000000.mdb');
          writeFileSync(path, '');
          return () => rmSync(path);
        },
        says: /was kept because a channel in the damaged data file/,
        finishes: true,
      },
      "its seed file holds a member's key": {
        arrange(it) {
          const { signingSeed } = it.directory();
          return overwrite(signingSeed('orderer4'), readFileSync(signingSeed('orderer1')));
        },
        says: /was kept because.*the blocks of trade/,
        finishes: true,
      },
      "its seed file holds the administrator's key": {
        arrange(it) {
          const { signingSeed } = it.directory();
          return overwrite(signingSeed('orderer4'), readFileSync(signingSeed(administratorName)));
        },
        says: /was kept because it is also the seed in .*admin/,
        finishes: true,
      },
      'its channel was recovered after this directory recorded its removal': {
        async arrange(it) {
          await createTenant(it, 'orderer4');
          const genesis = it.host.orderer('orderer4')!.channel('tenant')!.visible.bytesOf(0);
          writeFileSync(it.directory().removedGenesis('tenant'), genesis);
          const start = stop(it, 'orderer4');
          return async () => {
            start();
            await it.must('member replace orderer4 orderer5 --all');
          };
        },
        says: /tenant may need orderer4/,
      },
    },
  },
  'rotate-key gives up the identity, and destroys the old key': {
    line: 'orderer rotate-key orderer1',
    evidence:
      'The seed is the listed one, and the leader of every channel in its data confirms that it has left. Destroying the key needs the same evidence as a removal.',
    isDone: (it, lostKeys) => lostKeys.length === 1 && it.voters.includes('orderer1'),
    obstacles: {
      'its peers are silent': majorityDown(/trade may need orderer1/),
      'its seed file has changed': {
        arrange: (it) => overwrite(it.directory().signingSeed('orderer1'), otherSeed()),
        says: /has another key/,
      },
      'it runs with the wrong key': {
        arrange: (it) => restoreWithWrongSeed(it, 'orderer1'),
        says: /but trade lists the key/,
      },
      'its data is unreadable': { arrange: (it) => failReads(it, 'orderer1'), says: /i\/o error/i },
      'a program creates a channel on it during the rotation': {
        async arrange(it) {
          const allowReads = failReads(it, 'orderer1');
          await it.run('orderer rotate-key orderer1');
          allowReads();
          await createTenant(it, 'orderer1');
          return () => it.must('member replace orderer1 orderer5 -c tenant');
        },
        says: /keeps its key.*member of tenant/,
      },
      'another orderer is silent, and its data is on another machine': {
        arrange(it) {
          stop(it, 'orderer5');
          return hideData(it, 'orderer5');
        },
        says: /was kept because.*orderer5 did not respond/,
        finishes: true,
      },
    },
  },
  'rotate-key --config gives up the identity, and destroys the old key': {
    line: 'orderer rotate-key --config @acme/orderers/orderer4.yaml',
    evidence: "The orderer's own data lists it neither as a member nor as a voter.",
    prepare: (it) => it.host.kill('orderer4'),
    isDone: lostOneKey,
    obstacles: {
      'its data is unreadable': { arrange: (it) => failReads(it, 'orderer4'), says: /i\/o error/i },
      'its data is missing': {
        arrange: (it) => hideData(it, 'orderer4'),
        says: /contains no data/,
      },
      "a channel's record in its data is damaged": {
        async arrange(it) {
          stop(it, 'orderer4')();
          await createTenant(it, 'orderer4');
          const start = stop(it, 'orderer4');
          const records = it.host.disks.get('orderer4')!;
          const [key, value] = [...records].find(([key]) => key.startsWith(CHANNEL_KEY_PREFIX))!;
          records.set(key, value.toReversed());
          return async () => {
            records.set(key, value);
            start();
            await it.must('member replace orderer4 orderer5 --all');
            stop(it, 'orderer4');
          };
        },
        says: /damaged/,
      },
      'it is an outgoing voter, and the new voter is silent': {
        async arrange(it) {
          stop(it, 'orderer4')();
          await createTenant(it, 'orderer4');
          const isJoint = () =>
            it.host.orderer('orderer4')!.channel('tenant')!.config.outgoing.length > 0;
          it.host.delayMs = (...ends) =>
            ends.includes('orderer4') && ends.includes('orderer5') && isJoint() ? null : 1;
          await it.must('member replace orderer4 orderer5 -c tenant --detach');
          it.wait(10_000);
          expect(isJoint()).toBe(true);
          it.host.delayMs = () => 1;
          const start = stop(it, 'orderer4');
          return () => {
            start();
            it.wait(10_000);
            stop(it, 'orderer4');
          };
        },
        says: /still a member of tenant/,
      },
      'it still votes, because its replacement is silent': {
        async arrange(it) {
          stop(it, 'orderer4')();
          await createTenant(it, 'orderer4');
          it.host.delayMs = (...ends) =>
            ends.includes('orderer4') && ends.includes('orderer5') ? null : 1;
          await it.must('member replace orderer4 orderer5 -c tenant --detach');
          const start = stop(it, 'orderer4');
          return async () => {
            it.host.delayMs = () => 1;
            start();
            await it.must('member replace orderer4 orderer5 --all');
            stop(it, 'orderer4');
          };
        },
        says: /still a member of tenant/,
      },
    },
  },
  'recover gives up the identity, and writes blocks without a quorum': {
    line: 'recover -c trade --yes',
    evidence:
      'No majority responds, the administrators approve the latest block, and the new blocks verify.',
    prepare: (it) => stop(it, 'orderer2', 'orderer3'),
    isDone: (it) => it.leader === 'orderer1',
    obstacles: {
      'the survivor runs with the wrong key': {
        arrange: (it) => restoreWithWrongSeed(it, 'orderer1'),
        says: /Nothing was recovered, because orderer1 signs with/,
      },
      "the administrator's key is wrong": {
        arrange: (it) => overwrite(it.directory().signingSeed(administratorName), otherSeed()),
        says: /lacks approval/,
      },
      'the survivor is silent': {
        arrange: (it) => stop(it, 'orderer1'),
        says: /No running orderer has blocks/,
      },
    },
  },
  'member leave deletes a copy': {
    line: 'member leave orderer4 -c trade',
    evidence:
      'The leader confirms that the orderer has left, or a verified block removes the channel.',
    async prepare(it) {
      await it.must('member add orderer4 -c trade --learner');
      await it.must('member remove orderer4 -c trade');
    },
    isDone: (it) => it.storedHeights(['orderer4']).size === 0,
    obstacles: { 'a majority is silent': majorityDown(/Nothing was deleted/) },
  },
  'channel remove deletes every copy': {
    line: 'channel remove -c trade --yes',
    evidence: 'A verified block removes the channel, and every member has stored it.',
    isDone: (it) => it.storedHeights().size === 0,
    obstacles: {
      'a majority is silent': majorityDown(/Nothing was deleted/),
      'one member is silent': {
        arrange: (it) => stop(it, 'orderer3'),
        says: /no blocks have been deleted/,
      },
      "the administrator's key is wrong": {
        arrange: (it) => overwrite(it.directory().signingSeed(administratorName), otherSeed()),
        says: /approv|sign/,
      },
    },
  },
  'channel create writes block 0': {
    line: 'channel create -f @books.yaml',
    evidence: 'Every member responds with its expected key, and has no such channel.',
    prepare: (it) => it.write('books.yaml', 'channel: books\nmembers: [orderer4, orderer5]'),
    isDone: (it) => it.storedHeights(['orderer4']).size === 1,
    obstacles: {
      'a member is silent': { arrange: (it) => stop(it, 'orderer5'), says: /orderer5/ },
      'the directory has the wrong key for a member': {
        arrange: (it) => overwrite(it.directory().signingSeed('orderer5'), otherSeed()),
        says: /orderer5.*key/,
      },
    },
  },
  'channel withdraw gives up the votes': {
    line: 'channel withdraw -c trade --yes',
    layout: 'organizations',
    evidence: "All of the organization's orderers respond. They keep their blocks and keys.",
    isDone: (it) => it.host.orderer('acme-1')!.channel('trade') === undefined,
    obstacles: {
      'an orderer is silent': {
        arrange: (it) => stop(it, 'acme-2'),
        says: /acme-2 did not respond/,
      },
    },
  },
  'organization replace-key replaces the seed of the administrator': {
    line: 'organization replace-key --yes',
    layout: 'organizations',
    evidence: 'None, because the old seed is kept under another name.',
    isDone: (it, lostKeys) =>
      lostKeys.length === 0 &&
      !it.config.policies.admins!.keys.includes(
        publicKeyOf(it.directory().signingSeed(administratorName)),
      ),
    obstacles: {
      'the other members are silent': {
        arrange: (it) => stop(it, 'globex-1', 'globex-2'),
        says: /admin\b.*key|key.*admin/s,
        finishes: true,
      },
    },
  },
  'init generates the signing key of an orderer': {
    line: 'init',
    evidence: 'The directory has no configuration and no public key for the orderer.',
    async prepare(it) {
      await it.must('orderer add orderer6');
      await it.must('down');
    },
    isDone: (it) => existsSync(it.directory().signingSeed('orderer6')),
    obstacles: {
      'the seed of an added orderer is on its own machine': {
        arrange(it) {
          const { signingSeed, signingKey, ordererFile } = it.directory();
          hideData(it, 'orderer6');
          rmSync(signingSeed('orderer6'));
          return () => {
            for (const fileOf of [signingKey, ordererFile]) rmSync(fileOf('orderer6'));
          };
        },
        says: /^(?!.*was missing)/s,
        finishes: true,
      },
    },
  },
  'orderer restore replaces the data, and gives up the identity': {
    line: 'orderer restore @backup --to @target --force',
    evidence: 'Every record of the backup was read. The replaced data is kept under another name.',
    async prepare(it) {
      await writeStore(it.path('backup'));
      mkdirSync(it.path('target'));
      writeFileSync(it.path('target', 'data.mdb'), 'earlier data');
    },
    isDone: (it) => readFileSync(it.path('target', 'data.mdb'), 'latin1') !== 'earlier data',
    obstacles: { 'the backup is unreadable': damagedStore('backup') },
  },
  'orderer downgrade empties the write-ahead log': {
    line: 'orderer downgrade @stopped --to 0.9',
    evidence: 'The data file has every record of the log.',
    prepare: (it) => writeStore(it.path('stopped')),
    isDone: (it) => existsSync(it.path('stopped', 'data.mdb')),
    obstacles: { 'the data file is unreadable': damagedStore('stopped') },
  },
};
