/** The warnings of a backup about channels that it lacks, in virtual time. */
import { expect, test } from 'vitest';
import { Deployment } from './deployment.ts';

const MISSING = [expect.stringContaining('should hold trade')];

/** Gives `{first}` a second channel, so that its backup is never empty. */
async function start(layout: Deployment['layout']): Promise<Deployment> {
  const it = await Deployment.start(layout);
  it.write('own.yaml', 'channel: own\nmembers: [{first}]');
  await it.must('channel create -f @own.yaml --out @own.genesis');
  if (layout === 'organizations') await it.must('channel join -f @own.genesis --yes');
  it.wait(3_000);
  return it;
}

async function warningsOf(it: Deployment): Promise<string[]> {
  const { exitCode, out, text } = await it.run('orderer backup {first} --json');
  expect(exitCode, text).toBe(0);
  return JSON.parse(out).warnings.filter((warning: string) => warning.includes('trade'));
}

function loseFirstDisk(it: Deployment): void {
  it.loseDisk(it.names.first);
  it.startOrderer(it.names.first);
  it.wait(5_000);
}

test.each([
  ['oneOwner', ['third']],
  ['oneOwner', ['second', 'third']],
  ['organizations', ['third']],
  ['organizations', ['second', 'third']],
] as const)('a backup warns about a lost copy (%s, with %j down)', async (layout, down) => {
  const it = await start(layout);
  expect(await warningsOf(it)).toEqual([]);
  it.host.kill(...down.map((role) => it.names[role]));
  loseFirstDisk(it);
  expect(await warningsOf(it)).toEqual(MISSING);
  // Only the first backup had every channel.
  expect(it.host.recordedBackups).toEqual([it.names.first]);
  const { out } = await it.run('orderer backup {first} --json');
  expect(JSON.parse(out).missing).toContain('trade');
});

test('a backup warns about a lost copy even if it cannot query the other members', async () => {
  const it = await start('organizations');
  it.host.kill(it.names.third);
  loseFirstDisk(it);
  it.host.deniedSubjects = /\.trade\.info/;
  expect(await warningsOf(it)).toEqual(MISSING);
});

test.each(['oneOwner', 'organizations'] as const)(
  'a former member that has lost its disk gets no warning (%s)',
  async (layout) => {
    const it = await start(layout);
    await it.must('member remove {first} -c trade');
    loseFirstDisk(it);
    expect(await warningsOf(it)).toEqual([]);
  },
);

test.each([
  ['left', ['member remove {first} -c trade', 'member leave {first} -c trade']],
  ['removed', ['channel remove -c trade --yes']],
])('a channel that was %s causes no warning', async (_, lines) => {
  const it = await start('oneOwner');
  for (const line of lines) await it.must(line);
  expect(await warningsOf(it)).toEqual([]);
  it.host.kill(it.names.second, it.names.third);
  expect(await warningsOf(it)).toEqual([]);
});

test('a withdrawn and deleted copy causes no warning, although others list the member', async () => {
  const it = await start('organizations');
  const others = [it.names.second, it.names.third];
  it.host.kill(...others);
  it.wait(5_000);
  await it.must('channel withdraw -c trade --yes');
  await it.must('member leave {first} -c trade --force --yes');
  expect(await warningsOf(it)).toEqual([]);
  for (const name of others) it.startOrderer(name);
  it.wait(5_000);
  expect(await warningsOf(it)).toEqual([]);
});
