/**
 * Runs twenty concurrent commands that change users, channels and settings. Every change that a
 * command reports as successful must persist.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cairn } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { anyFreePorts, commandsIn } from './support.ts';

const directory = makeGuardedDirectory('cairn-at-once-', { hasDetached: true });
const dir = join(directory.path, '.cairn');
const { done, here } = commandsIn(dir);
const json = async (...words: string[]) => JSON.parse(await done(...words, '--json'));

const old = ['old1', 'old2', 'old3', 'old4'];
const signers = ['ann', 'bea', 'cem', 'dan'];
const keys = new Map<string, string>();

beforeAll(async () => {
  await done('up', '--detach', '--orderers', '4', ...anyFreePorts);
  for (const name of old) await done('user', 'add', name, '--http');
  for (const name of signers) keys.set(name, (await json('user', 'add', name)).signingKey);
}, 180_000);

afterAll(async () => {
  await here('down');
  await directory.remove();
});

/** A command, and a check that its change took effect. */
interface Change {
  readonly words: readonly string[];
  readonly isThere: (after: State) => boolean;
}

async function stateNow() {
  const users: { name: string }[] = await json('user', 'list');
  const { administrators } = await json('admin', 'list', '-c', 'mychannel');
  const { writers } = await json('writer', 'list', '-c', 'mychannel');
  const { channels } = await json('status');
  const [mychannel] = channels.filter((each: { channel: string }) => each.channel === 'mychannel');
  const cluster = JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8'));
  return {
    users: users.map(({ name }) => name),
    tokens: readFileSync(join(dir, 'http-users.json'), 'utf8'),
    nats: readFileSync(join(dir, 'nats', 'nats-server.conf'), 'utf8'),
    administrators: administrators as string[],
    writers: (writers ?? []) as string[],
    members: mychannel.members.map(({ name }: { name: string }) => name) as string[],
    channels: cluster.channels as string[],
  };
}

type State = Awaited<ReturnType<typeof stateNow>>;

function changes(): Change[] {
  const added = [1, 2, 3].flatMap((n): Change[] => [
    { words: ['user', 'add', `nats${n}`], isThere: ({ nats }) => nats.includes(`# nats${n}\n`) },
    {
      words: ['user', 'add', `web${n}`, '--http'],
      isThere: ({ tokens }) => tokens.includes(`"web${n}"`),
    },
    {
      words: ['channel', 'create', '-f', join(directory.path, `new${n}.yaml`)],
      isThere: ({ channels }) => channels.includes(`new${n}`),
    },
  ]);
  const removed = old.slice(0, 3).map(
    (name): Change => ({
      words: ['user', 'remove', name],
      isThere: ({ users, tokens }) => !users.includes(name) && !tokens.includes(name),
    }),
  );
  const signed = signers.flatMap((name): Change[] => [
    {
      words: ['admin', 'add', name, '-c', 'mychannel'],
      isThere: ({ administrators }) => administrators.includes(keys.get(name)!),
    },
    {
      words: ['writer', 'add', name, '-c', 'mychannel'],
      isThere: ({ writers }) => writers.includes(keys.get(name)!),
    },
  ]);
  const member: Change = {
    words: ['member', 'remove', 'orderer4', '-c', 'mychannel'],
    isThere: ({ members }) => !members.includes('orderer4'),
  };
  return [...added, ...removed, ...signed, member];
}

test('every change that a command reports takes effect', async () => {
  for (const n of [1, 2, 3]) {
    writeFileSync(join(directory.path, `new${n}.yaml`), `channel: new${n}\n`);
  }
  const all = changes();
  expect(all.length).toBeGreaterThanOrEqual(20);
  const ends = await Promise.all(all.map(({ words }) => cairn([...words, '--dir', dir])));
  const after = await stateNow();
  const failed = all.filter((_, at) => ends[at]!.exitCode !== 0);
  const lost = all.filter((each) => !failed.includes(each) && !each.isThere(after));
  expect(lost.map(({ words }) => words.join(' '))).toEqual([]);
  // On a busy machine, some commands fail to log in, and report that failure.
  const why = ends.map(({ stderr }) => stderr).join('');
  expect(failed.length, why).toBeLessThan(all.length / 2);
}, 300_000);
