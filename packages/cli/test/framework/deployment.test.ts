/** `cairn up` would start a second set of orderers if the cluster runs on other machines. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { problemTable } from '@cairn/transport';
import { describe, expect, test } from 'vitest';

const lines = [
  'status',
  'doctor',
  'orderer add orderer2',
  'orderer start orderer1',
  'user add shop',
];

type Prepare = (dir: string, ownAddress: string) => Record<string, string>;

async function outputsOf(prepare: Prepare, commands = lines): Promise<string[]> {
  const dir = temporaryFolder();
  const ports = ['--nats-port', '0', '--http-port', '0', '--operations-port', '0'];
  await cairn(['init', '--dir', dir, '--orderers', '1', ...ports]);
  const environment = prepare(
    dir,
    JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8')).nats,
  );
  const outputs: string[] = [];
  for (const line of commands) {
    const { out, notes } = await cairn([...line.split(' '), '--dir', dir], environment);
    outputs.push(`${out}\n${notes}`);
  }
  return outputs;
}

const onOtherMachines: Prepare = (_, address) => ({ CAIRN_NATS_URL: address });

describe('the advice to run cairn up', () => {
  test.each<[string, Prepare]>([
    ['a new cluster directory', () => ({})],
    [
      'a stopped local cluster whose address is exported',
      (dir, address) => {
        mkdirSync(join(dir, 'data'));
        return { CAIRN_NATS_URL: address };
      },
    ],
  ])('is given for %s', async (_, prepare) => {
    for (const output of await outputsOf(prepare)) expect(output).toContain('"cairn up');
  });

  test.each<[string, Prepare]>([
    ['an address is exported, and nothing has run here', onOtherMachines],
    [
      'another address is exported',
      (dir, address) => {
        mkdirSync(join(dir, 'data'));
        return { NATS_URL: address.replace('127.0.0.1', '[::1]') };
      },
    ],
  ])('is not given if %s', async (_, prepare) => {
    for (const output of await outputsOf(prepare)) expect(output).not.toContain('cairn up');
  });

  test('is not given if the channels were created on other machines', async () => {
    const [output] = await outputsOf(
      (dir) => {
        writeFileSync(join(dir, 'channels', 'mychannel.genesis'), '');
        return {};
      },
      ['status'],
    );
    expect(output).toMatch(/No NATS server answers/);
    expect(output).not.toContain('cairn up');
  });

  test('is not a next step of any problem, because dashboards show those too', () => {
    expect(JSON.stringify(problemTable)).not.toContain('cairn up');
  });
});

test('commands say what they could not do on other machines', async () => {
  const expected = {
    'orderer stop orderer1': /was not running[\s\S]*use its service manager/,
    'orderer kill orderer1': /use its service manager/,
    logs: /use its service manager/,
    'user add web --http': /http:\/\/HOST[\s\S]*copy \S+http-users\.json to every orderer/,
    'user rotate web': /copy \S+http-access\.json and then \S+ to every orderer/,
    'user remove web': /To apply the change, copy/,
  };
  expect(await outputsOf(onOtherMachines, Object.keys(expected))).toEqual(
    Object.values(expected).map((pattern) => expect.stringMatching(pattern)),
  );
});

test("orderer add suggests one of the cluster's own channels", async () => {
  const withPayments: Prepare = (dir) => {
    const path = join(dir, 'cluster.json');
    const cluster = JSON.parse(readFileSync(path, 'utf8'));
    writeFileSync(path, JSON.stringify({ ...cluster, channels: ['payments'] }));
    return {};
  };
  const [output] = await outputsOf(withPayments, ['orderer add orderer2']);
  expect(output).toContain('member add orderer2 -c payments');
});
