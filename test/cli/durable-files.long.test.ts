/**
 * Traces every command that writes files, and checks that it syncs them before it reports success.
 * The Fabric adapter is traced in packages/integrations/fabric/test/command.long.test.ts, and evidence of a fork
 * in lying-orderer.long.test.ts.
 */
import { execFile, execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { canTrace, checkSyncs, traceOptions } from '../support/sync-trace.ts';
import { until } from '../support/until.ts';
import { anyFreePorts, commandsIn } from './support.ts';

test('the checker finds a file and a directory that are not synced', () => {
  const trace = ['1 write(3</r/a.tmp>, ""..., 1) = 1', '1 rename("/r/a.tmp", "/r/a") = 0'];
  expect(checkSyncs(trace.join('\n'), '/r').problems).toEqual([
    '/r/a is renamed before it is synced',
    '/r is not synced at the end',
  ]);
});

describe.skipIf(!canTrace)('with strace', { timeout: 300_000 }, () => {
  let root: string;
  let count = 0;
  const at = (name: string): string => join(root, name);
  const done = (...words: string[]) => commandsIn(at('cluster')).done(...words);
  const channel = ['-c', 'mychannel'];

  beforeAll(() => {
    const guarded = makeGuardedDirectory('cairn-durable-', { hasDetached: true });
    root = realpathSync(guarded.path);
    return () => guarded.remove();
  });
  afterAll(() => done('down'));

  function traced(words: readonly string[], options: readonly string[] = []) {
    const file = at(`trace-${++count}.log`);
    const command = [process.execPath, cairnProgram, ...words, '--dir', at('cluster')];
    const check = (expected: readonly string[], checksOutput: boolean, top = root): void => {
      const { written, problems } = checkSyncs(readFileSync(file, 'utf8'), top, checksOutput);
      expect(problems, words.join(' ')).toEqual([]);
      for (const name of expected) expect(written.join(' '), words.join(' ')).toContain(name);
    };
    return { parameters: [...traceOptions(file), ...options, ...command], check };
  }

  const execute = (parameters: readonly string[]) =>
    promisify(execFile)('strace', parameters, { cwd: root, env: environmentWithoutSettings() });

  /** Runs a command, which must write files whose paths contain the `expected` texts. */
  async function run(words: readonly string[], ...expected: string[]): Promise<string> {
    const { parameters, check } = traced(words);
    const { stdout } = await execute(parameters);
    check(expected, true);
    return stdout;
  }

  /** Starts a service and waits for a line of output. `check` examines the trace so far. */
  async function serve(words: readonly string[], line: RegExp) {
    const { parameters, check } = traced(words);
    const outputFile = at(`output-${count}.log`);
    const environment = { ...environmentWithoutSettings(), CAIRN_LOG_FILE: '-' };
    const service = await startGuarded({ command: 'strace', parameters, outputFile, environment });
    const stop = async (): Promise<void> => {
      service.signal('SIGTERM');
      await service.ended;
    };
    onTestFinished(stop);
    const isReady = (): boolean => {
      const output = readFileSync(outputFile, 'utf8');
      if (!service.isRunning()) throw new Error(output);
      return line.test(output);
    };
    await until(`${words[0]} is ready`, isReady, 120_000);
    return { stop, check: (...expected: string[]) => check(expected, false) };
  }

  test('a downloaded nats-server is synced', async () => {
    writeFileSync(at('nats-server'), '#!/bin/sh\n');
    const archive = execFileSync('tar', ['-cz', '-C', root, 'nats-server']);
    const source = {
      url: `data:application/gzip;base64,${archive.toString('base64')}`,
      sha256: createHash('sha256').update(archive).digest('hex'),
    };
    // The commands download the server only if none is installed, so call the download function
    // directly.
    const module = new URL(
      '../../packages/cluster/dist/lifecycle/nats-download.js',
      import.meta.url,
    );
    const script = `const { downloadNatsServer } = await import('${module}');
      await downloadNatsServer('${at('new/nats-server')}', ${JSON.stringify(source)}, () => {});`;
    const node = [process.execPath, '--input-type=module', '-e', script];
    await execute([...traceOptions(at('download.log')), ...node]);
    const report = checkSyncs(readFileSync(at('download.log'), 'utf8'), root);
    expect(report).toEqual({ written: ['new/nats-server'], problems: [] });
  });

  test('init and up sync keys and settings', async () => {
    await run(
      ['init', '--orderers', '3', ...anyFreePorts],
      ...['admin.signing.nk', 'admin.spare.pub', 'administrators.pub', 'route.password'],
      ...['cluster.json', 'http-users.json', 'orderer1.yaml', 'mychannel.yaml', 'users.conf'],
    );
    await run(['up', '--detach'], 'mychannel.genesis', 'cluster.json');
    await done('submit', ...channel, '--id', 'payment-17', 'hello');
  });

  test('the user commands sync keys, tokens and lists', async () => {
    await run(['user', 'add', 'billing'], 'billing.nk', '/users.json', 'nats-server.conf');
    await run(['user', 'remove', 'billing'], '/users.json', 'users.conf');
    await run(['user', 'add', 'web', '--http'], 'web.token', 'http-users.json');
    await run(['user', 'remove', 'web'], 'http-users.json');
  });

  test('the channel commands sync their output', async () => {
    await run(['fetch', '1', ...channel, '--out', at('1.block')], '1.block');
    await run(['prove', 'payment-17', ...channel, '--out', at('proof')], 'proof');
    await run(['channel', 'info', ...channel, '--state'], 'mychannel.state');
    await run(['channel', 'freeze', ...channel, '--out', at('change.yaml')], 'change.yaml');
    await run(['channel', 'config', 'sign', '-f', at('change.yaml')], 'change.yaml');
    writeFileSync(at('audit.yaml'), 'channel: audit\n');
    await run(['channel', 'create', '-f', at('audit.yaml')], 'audit.genesis');
    await run(['channel', 'remove', '-c', 'audit', '--yes'], 'cluster.json');
  });

  test('the archiver syncs its files, and fails if a directory cannot be synced', async () => {
    const words = ['archive', ...channel, '--to', at('new/archive'), '--once'];
    await run(words, 'archive/place', 'checkpoint', 'blocks/', 'tile/');
    await done('submit', ...channel, 'more');
    const { channelId } = JSON.parse(await done('channel', 'info', ...channel, '--json'));
    const failing = ['-e', 'inject=fsync:error=EIO', '-P', at(`new/archive/${channelId}`)];
    await expect(execute(traced(words, failing).parameters)).rejects.toMatchObject({
      stderr: expect.stringContaining(`Cannot sync ${at('new/archive')}`),
    });
  });

  test('the console and the witness sync their keys and state', async () => {
    rmSync(at('cluster/keys/console.key'));
    (await serve(['gateway', '--controls', '--port', '0'], /Serving/)).check('console.key');
    const genesis = at('cluster/channels/mychannel.genesis');
    const options = ['--genesis', genesis, '--data', at('a/witness'), '--port', '0', '--json'];
    const witness = await serve(['witness', ...options, '--interval-ms', '600000'], /"signing"/);
    witness.check('witness.nk', 'witness.vkey', '.json');
  });

  test('a backup is synced when it is written, moved and restored', async () => {
    await run(['orderer', 'stop', 'orderer3'], 'cluster.json');
    const config = at('cluster/orderers/orderer3.yaml');
    const orderer = await serve(['orderer', '--config', config], /"channel":"mychannel"/);
    const output = await run(['orderer', 'backup', 'orderer3', '--to', at('c/backups'), '--json']);
    orderer.check('.part/data.mdb');
    await orderer.stop();
    await run(['orderer', 'restore', JSON.parse(output).path, '--to', at('d/data')], 'data.mdb');
    await run(['orderer', 'downgrade', at('d/data')]);
    await run(['orderer', 'start', 'orderer3'], 'cluster.json');
  });

  test('a backup is synced when it is copied to another file system', async ({ skip }) => {
    skip(statSync('/dev/shm').dev === statSync(root).dev, 'needs a second file system');
    const disk = mkdtempSync('/dev/shm/cairn-backups-');
    onTestFinished(() => rmSync(disk, { recursive: true }));
    const { parameters, check } = traced(['orderer', 'backup', 'orderer1', '--to', `${disk}/new`]);
    await execute(parameters);
    check(['data.mdb'], true, disk);
  });

  test('the orderer commands sync keys and journals', async () => {
    const journals = ['orderer1.rotation.json', 'rotations.json'];
    await run(['orderer', 'rotate-key', 'orderer1', '--all'], 'orderer1.signing.nk', ...journals);
    await run(['orderer', 'add', 'orderer4'], 'orderer4.signing.nk', 'orderer4.yaml');
    await done('orderer', 'stop', 'orderer4');
    const config = at('cluster/orderers/orderer4.yaml');
    await run(['orderer', 'rotate-key', '--config', config], 'orderer4.signing.nk');
    await run(['orderer', 'remove', 'orderer4'], 'cluster.json');
    await run(['down'], 'cluster.json');
  });
});
