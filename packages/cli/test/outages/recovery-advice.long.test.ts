/** Follows the advice that `cairn recover` prints, immediately or a minute late, in virtual time. */
import { expect, test } from 'vitest';
import { Deployment } from './deployment.ts';

const submit = (it: Deployment, text: string) => it.must(`submit -c trade --author {seed} ${text}`);

async function startWithVoters(count: number) {
  const it = await Deployment.start('oneOwner');
  const names = Object.values(it.names).slice(0, count);
  for (const name of names.slice(3)) await it.must(`member add ${name} -c trade`);
  it.wait(2_000);
  return { it, names };
}

function recover(it: Deployment, options = '--yes'): Promise<string> {
  it.wait(6_000);
  return it.must(`recover -c trade ${options}`);
}

const listedIn = (advice: string): string[] =>
  /Old data on (.*) could fork/.exec(advice)?.[1]?.split(', ').sort() ?? [];

/** Takes the orderers and the conditions from the text. Returns the orderers that it emptied. */
async function followAdvice(it: Deployment, advice: string): Promise<string[]> {
  const conditions = /- It is still (.*)/
    .exec(advice)![1]!
    .split(', ')
    .map((condition) => [...condition.matchAll(/"(.*?)"/g)].map(([, words]) => words!));
  const emptied: string[] = [];
  for (const name of listedIn(advice)) {
    const { text } = await it.run('status');
    expect(text).toMatch(/trade +leader orderer/);
    const lines = text.split('\n').filter((line) => line.includes(name));
    const isReported = (words: string) => lines.some((line) => line.includes(words));
    if (!conditions.some((condition) => condition.every(isReported))) continue;
    it.loseDisk(name);
    it.startOrderer(name);
    emptied.push(name);
    it.wait(3_000);
    expect(it.leader).toBeDefined();
  }
  return emptied;
}

async function expectFullStrength(it: Deployment, names: readonly string[]): Promise<void> {
  it.wait(10_000);
  expect(it.voters.sort()).toEqual(names);
  await submit(it, 'last');
  await it.must('status');
}

/** Each number of survivors that is no quorum. Without a survivor, a backup becomes the only one. */
const losses = [
  [3, 1],
  [4, 1],
  [4, 2],
  [5, 1],
  [5, 2],
] as const;

test.each(losses.flatMap((loss) => [0, 60_000].map((delayMs) => [...loss, delayMs] as const)))(
  'with %i voters and %i survivors, the advice restores every voter after %i ms',
  async (voters, survivors, delayMs) => {
    const { it, names } = await startWithVoters(voters);
    const lost = names.slice(survivors);
    it.host.kill(...lost);
    const advice = await recover(it);
    expect(listedIn(advice)).toEqual(lost);
    it.wait(delayMs);
    expect(await followAdvice(it, advice)).toEqual(lost);
    await expectFullStrength(it, names);
  },
);

test.each([
  [3, 2],
  [4, 3],
  [5, 3],
  [5, 4],
])('with %i voters and %i survivors, no recovery is needed', async (voters, survivors) => {
  const { it, names } = await startWithVoters(voters);
  it.host.kill(...names.slice(survivors));
  it.wait(6_000);
  expect((await it.run('recover -c trade --yes')).text).toContain('needs no recovery');
});

test.each([1_000, 60_000])('a member that returned %i ms ago keeps its data', async (delayMs) => {
  const { it, names } = await startWithVoters(3);
  it.host.kill('orderer2', 'orderer3');
  const advice = await recover(it);
  it.startOrderer('orderer2');
  it.wait(delayMs);
  expect(await followAdvice(it, advice)).toEqual(['orderer3']);
  await expectFullStrength(it, names);
});

test('running members with abandoned blocks are emptied, and do not break the status', async () => {
  const { it, names } = await startWithVoters(3);
  it.host.kill('orderer3');
  for (let count = 0; count < 12; count++) await submit(it, `abandoned-${count}`);
  it.wait(3_000);
  it.host.kill('orderer1', 'orderer2');
  it.startOrderer('orderer3');
  const advice = await recover(it);
  for (const name of ['orderer1', 'orderer2']) {
    it.startOrderer(name);
    it.wait(30_000);
  }
  it.host.respondsFirst = 'orderer1';
  expect(await followAdvice(it, advice)).toEqual(['orderer1', 'orderer2']);
  await expectFullStrength(it, names);
});

test('a survivor with abandoned blocks is listed', async () => {
  const { it, names } = await startWithVoters(5);
  it.host.kill('orderer5');
  await submit(it, 'abandoned');
  it.wait(3_000);
  it.host.kill('orderer1', 'orderer2', 'orderer3');
  it.startOrderer('orderer5');
  const advice = await recover(it, 'orderer5 --force --yes');
  it.wait(60_000);
  expect(await followAdvice(it, advice)).toEqual(names.slice(0, 4));
  await expectFullStrength(it, names);
});
