/** Runs the import guide's commands on synthetic audit logs, and compares previews with imports. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { commandsIn, type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { cairnProgram, environmentWithoutSettings, shortTimeout } from '../support/command.ts';
import { shellCommandsIn } from './shell-commands.ts';

let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await startLocalCluster(1);
}, 90_000);
afterAll(() => cluster?.close(), 60_000);

const done = (...words: string[]) => commandsIn(cluster.dir).done(...words);
const parseLines = (text: string) =>
  text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
const asLines = (records: readonly string[]): string => `${records.join('\n')}\n`;

const guide = readFileSync(new URL('../../docs/guides/import.md', import.meta.url), 'utf8');
const hasJq = spawnSync('jq', ['-V']).status === 0;

const samples = [
  {
    file: 'cloudtrail.json',
    records: ['e-1', 'e-2'].map((eventID) =>
      JSON.stringify({ eventVersion: '1.10', userIdentity: { type: 'Root' }, eventID }),
    ),
    format: (records: readonly string[]) => `{"Records":[${records.join()}]}`,
  },
  {
    file: 'kube-audit.log',
    records: ['RequestReceived', 'ResponseComplete'].map((stage) =>
      JSON.stringify({ kind: 'Event', apiVersion: 'audit.k8s.io/v1', auditID: 'a-1', stage }),
    ),
    format: asLines,
  },
  {
    file: 'auditd.log',
    records: [
      'type=SYSCALL msg=audit(1796115600.120:71): syscall=257 success=no comm="cat"\x1dUID="alice"',
      'type=CWD msg=audit(1796115600.120:71): cwd="/home/alice"',
    ],
    format: asLines,
  },
  {
    file: 'pgaudit.csv',
    records: [
      '2026-12-01 09:00:00.120 UTC,,,20,,6b0e.14,1,,2026-12-01 08:00:00 UTC,,0,LOG,00000,"checkpoint starting: time",,,,,,,,,"","checkpointer",,0',
      '2026-12-01 09:00:01.340 UTC,"alice","shop",31,"[local]",6b0e.1f,1,"SELECT",2026-12-01 08:59:00 UTC,3/7,0,LOG,00000,"AUDIT: SESSION,1,1,READ,SELECT,,,""select id,\n  amount from payments"",<none>",,,,,,,,,"psql","client backend",,0',
    ],
    format: asLines,
  },
  {
    file: 'event-viewer.csv',
    records: [1, 2].map(
      (second) =>
        `Audit Success,12/1/2026 9:00:0${second} AM,Auditing,4624,Logon,"Signed in.\n\n\tAccount:\talice"`,
    ),
    format: (records: readonly string[]) =>
      asLines([
        '\ufeffKeywords,Date and Time,Source,Event ID,Task Category',
        ...records,
      ]).replaceAll('\n', '\r\n'),
  },
];

test.for(samples)(
  'the command for $file stores each record',
  async ({ file, records, format }, { skip }) => {
    const command = shellCommandsIn(guide).find((each) => each.includes(` ${file}`))!;
    skip(command.startsWith('jq') && !hasJq, 'needs jq');
    writeFileSync(join(cluster.dir, file), format(records));
    const cairn = `cairn() { "${process.execPath}" "${cairnProgram}" "$@" --json --dir "${cluster.dir}"; }`;
    const { status, stdout, stderr } = spawnSync('sh', ['-c', `${cairn}; ${command}`], {
      cwd: cluster.dir,
      env: environmentWithoutSettings(),
      encoding: 'utf8',
    });
    expect(status, stderr).toBe(0);
    const stored: string[] = [];
    for (const { block, index } of parseLines(stdout)) {
      const fetched = JSON.parse(await done('fetch', `${block}`, '-c', 'mychannel', '--json'));
      stored.push(Buffer.from(fetched.block.transactions[index].payload, 'base64').toString());
    }
    expect(stored).toEqual(records);
  },
);

function submit(records: readonly string[], ...options: string[]) {
  const path = join(cluster.dir, 'events.log');
  writeFileSync(path, asLines(records));
  return cluster.run(['submit', '-c', 'mychannel', '--lines', path, ...options]);
}

test('a preview applies the size limit to the byte, with and without a signature', async () => {
  await done('user', 'add', 'billing');
  await done('channel', 'config', 'set', 'batch.maxTransactionBytes=2048', '-c', 'mychannel');
  const sizes = [...Array.from({ length: 130 }, (_, at) => 1920 + at), 700_000];
  const records = sizes.map((size) => 'x'.repeat(size));
  for (const options of [['plain'], ['signed', '--author', 'billing']]) {
    const preview = await submit(records, '--json', '--dry-run', '--id-prefix', ...options);
    const real = await submit(records, '--json', '--id-prefix', ...options);
    const actions = parseLines(real.stdout).map(({ error }) => (error ? 'oversized' : 'submit'));
    expect(new Set(actions).size).toBe(2);
    expect(parseLines(preview.stdout).map(({ action }) => action)).toEqual(actions);
    expect([preview.exitCode, real.exitCode]).toEqual([1, 1]);
  }
});

test('an import and its preview report a frozen channel', async () => {
  await done('channel', 'freeze', '-c', 'mychannel');
  const run = (...options: string[]) => submit(['a 1', 'a 2'], ...shortTimeout, ...options);
  const results = [await run('--dry-run'), await run(), await run('--unordered')];
  const json = await run('--json');
  await done('channel', 'unfreeze', '-c', 'mychannel');
  for (const result of results) {
    expect(result).toMatchObject({ exitCode: 4, stderr: expect.stringContaining('is frozen') });
  }
  expect(parseLines(json.stdout)[0].error).toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    cause: 'FROZEN',
  });
});

test('a preview applies the writers policy', async () => {
  for (const user of ['writer', 'outsider']) await done('user', 'add', user);
  await done('writer', 'add', 'writer', '-c', 'mychannel');
  for (const options of [[], ['--author', 'outsider'], ['--author', 'writer']]) {
    const { exitCode } = await submit(['b 1'], '--dry-run', ...options);
    expect(exitCode === 0).toBe(options.includes('writer'));
    expect((await submit(['b 1'], ...options)).exitCode).toBe(exitCode);
  }
});
