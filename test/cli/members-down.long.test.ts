/** The REST examples and the CLI see an outage, and not a wrong name, while only a non-member is up. */
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';
import { exampleAt, PYTHON, run, runPython } from './other-languages.ts';
import { commandsIn, startLocalCluster } from './support.ts';

const WAIT_MS = 60_000;
const SUBMIT_ONCE =
  'import runpy, sys; runpy.run_path(sys.argv[1])["submit"](sys.argv[2], "acme", "event-2", b"two", 0)';

test.skipIf(!existsSync(PYTHON))(
  'a channel whose only member is down is not reported as missing',
  async () => {
    const cluster = await startLocalCluster(2);
    onTestFinished(() => cluster.close(), WAIT_MS);
    const { done } = commandsIn(cluster.dir);
    const pathOf = (name: string) => join(dirname(cluster.dir), name);
    const { nats, creds, orderers } = cluster.clusterJson();
    const [member, other] = [orderers[0]!, orderers[1]!];
    async function follow(name: string, url: string) {
      const parameters = [exampleAt('follow.py'), url, 'acme', pathOf('copy.db')];
      const started = await startGuarded({
        command: PYTHON,
        parameters,
        outputFile: pathOf(`${name}.log`),
      });
      const stop = async () => {
        started.signal('SIGTERM');
        await started.ended;
      };
      onTestFinished(stop, WAIT_MS);
      const expectOutput = async (text: string) => {
        await until(text, () => !started.isRunning() || started.output().includes(text), WAIT_MS);
        expect(started.output()).toContain(text);
      };
      return { stop, expectOutput };
    }

    writeFileSync(pathOf('acme.yaml'), 'channel: acme\nmembers: [{ name: orderer1 }]\n');
    await done('channel', 'create', '-f', pathOf('acme.yaml'));
    await runPython('submit.py', [member.http, 'acme', 'event-1', 'one']);
    const first = await follow('first', member.http);
    await first.expectOutput('saved event-1');
    await first.stop();
    await done('orderer', 'stop', member.name, '--force');

    // The other gateway has never served the channel, so it knows as little as after a restart.
    const resumed = await follow('resumed', other.http);
    await resumed.expectOutput('HTTP Error 503');
    await expect(
      run(PYTHON, ['-c', SUBMIT_ONCE, exampleAt('submit.py'), other.http]),
    ).rejects.toMatchObject({
      stderr: expect.stringMatching(/OutcomeUnknown: .* Submit event-2 again later/),
    });
    const genesis = join(cluster.dir, 'channels', 'acme.genesis');
    const remote = ['--dir', pathOf('auditor'), '--server', nats, '--nkey', creds];
    const verified = await cairnHere([
      'verify',
      '-c',
      'acme',
      '--genesis',
      genesis,
      '--json',
      ...remote,
    ]);
    expect(verified.stdout + verified.stderr).toContain('NO_ANSWER');

    await done('orderer', 'start', member.name);
    await runPython('submit.py', [other.http, 'acme', 'event-2', 'two']);
    await resumed.expectOutput('saved event-2');
  },
  300_000,
);
