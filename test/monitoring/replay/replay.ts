/**
 * `npm run watch -- --replay` runs a failover on the local cluster through the CLI.
 *
 * Invariant: Any orderer that the replay stops is restarted, even if the replay fails.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { styleText } from 'node:util';
import {
  exitCodes,
  queryInstant,
  type ReplayOptions,
  silentOrderers,
  WatchError,
} from '@cairn/grafana';
import { type FailoverStage, replayFailover } from './failover.ts';

/** A smaller cluster cannot elect a leader while one orderer is stopped. */
const ORDERERS_MIN = 3;

// The path is relative to the compiled file in test/dist.
const cairnProgram = fileURLToPath(
  new URL('../../../../packages/cli/bin/cairn.js', import.meta.url),
);

/** Throws a `WatchError` at the first failed check. */
export async function replay(options: ReplayOptions): Promise<void> {
  await requireReady(options);
  const { cluster, prometheus, signal, print } = options;
  const away = new Set<string>();
  const cairn = (...words: string[]) => runCairn(cluster.directory, words);
  const end = (how: 'stop' | 'kill', orderer: string) => {
    away.add(orderer);
    return cairn(how, orderer);
  };
  const startMs = performance.now();
  let seen = 0;
  const stage: FailoverStage = {
    channel: options.channel,
    orderers: cluster.orderers,
    queryInstant: (expression) => {
      if (signal.aborted) throw interrupted();
      return queryOrReport(prometheus, expression);
    },
    stop: (orderer) => end('stop', orderer),
    kill: (orderer) => end('kill', orderer),
    start: (orderer) => cairn('start', orderer).then(() => away.delete(orderer)),
    submit: () => cairn('submit', '-c', options.channel, 'watched', '--json').then(blockIn),
    step: (title) => print(`\n${styled('bold', `▸ ${title}`)}`),
    saw: (where, what) => {
      seen += 1;
      print(`  ${styled('green', '✓')} ${styled('dim', where.padEnd(10))} ${what}`);
    },
  };
  try {
    await replayFailover(stage);
  } catch (error) {
    // Ctrl-C also kills the running CLI command, so report the interruption instead of that
    // failure.
    throw signal.aborted ? interrupted() : error;
  } finally {
    for (const orderer of away) {
      print(`\nStarting ${orderer} again.`);
      await cairn('start', orderer).catch((error: Error) => print(error.message));
    }
  }
  const seconds = Math.round((performance.now() - startMs) / 1000);
  print(`\n${styled('green', '✓')} ${seen} log lines and query results checked in ${seconds} s.`);
}

const interrupted = (): WatchError => new WatchError(exitCodes.interrupted, 'Interrupted.');

async function requireReady({ cluster }: ReplayOptions): Promise<void> {
  const { orderers } = cluster;
  if (orderers.length < ORDERERS_MIN) {
    const sentence = `The replay needs at least ${ORDERERS_MIN} orderers to keep a quorum, but this cluster has ${orderers.length}.`;
    throw new WatchError(exitCodes.unavailable, sentence);
  }
  const [silent] = await silentOrderers(cluster);
  if (silent === undefined) return;
  const sentence = `${silent} is not running, but the replay needs all orderers: "cairn start ${silent}" starts it.`;
  throw new WatchError(exitCodes.unavailable, sentence);
}

async function queryOrReport(prometheus: string, expression: string) {
  try {
    return await queryInstant(prometheus, expression);
  } catch (error) {
    const reason = error instanceof Error ? error.message : `${error}`;
    const sentence = `Prometheus at ${prometheus} did not answer "${expression}": ${reason}.`;
    throw new WatchError(exitCodes.unavailable, sentence);
  }
}

/** Returns the command's standard output, or throws its error message. */
function runCairn(directory: string, words: readonly string[]): Promise<string> {
  const command = [cairnProgram, ...words, '--dir', directory];
  return new Promise((resolve, reject) => {
    execFile(process.execPath, command, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      // The child's exit may be observed before this process receives the same SIGINT.
      const isInterrupted = error.signal === 'SIGINT' || error.code === exitCodes.interrupted;
      if (isInterrupted) return reject(interrupted());
      const said = stderr.trim() || error.message;
      reject(new WatchError(exitCodes.failed, `"cairn ${words.join(' ')}" failed: ${said}`));
    });
  });
}

const blockIn = (receipt: string): number => (JSON.parse(receipt) as { block: number }).block;

function styled(style: 'bold' | 'dim' | 'green', text: string): string {
  const { stdout, env } = process;
  return stdout.isTTY && !env.NO_COLOR && env.TERM !== 'dumb' ? styleText(style, text) : text;
}
