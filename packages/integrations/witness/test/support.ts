/** Runs `cairn witness` in the test's process, on a model of a channel. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { orThrow, parseCheckpoint, type SignedCheckpoint } from '@cairn/ledger';
import { LOG_TOKEN } from '@cairn/test/support/log-server';
import { ModelChannel } from '@cairn/test/support/model-channel';
import { recordingTerminal, run } from '@cairn/test/support/session';
import { until } from '@cairn/test/support/until';
import { onTestFinished } from 'vitest';
import { checkpointPath } from '../src/server.ts';

export function newChannel(note = ''): ModelChannel {
  const channel = new ModelChannel();
  channel.timeS = Math.floor(Date.now() / 1000);
  channel.grow(9);
  channel.grow(3, note);
  return channel;
}

/** Runs the command in this process until the returned `stop` is called. `genesis` is a block or a list of files. */
export async function startWitness(
  folder: string,
  genesis: Uint8Array | readonly string[],
  urls: readonly string[],
  more: readonly string[] = [],
) {
  const [genesisFile, tokenFile] = [join(folder, 'block0'), join(folder, 'token')];
  if (genesis instanceof Uint8Array) writeFileSync(genesisFile, genesis);
  const files = genesis instanceof Uint8Array ? genesisFile : genesis.join(',');
  writeFileSync(tokenFile, `${LOG_TOKEN}\n`);
  const { terminal, out, notes } = recordingTerminal();
  const controller = new AbortController();
  const words = ['witness', '--dir', folder, '--genesis', files, '--from', urls.join(',')];
  words.push('--token-file', tokenFile, '--data', join(folder, 'witness'), '--port', '0');
  words.push('--interval-ms', '100', '--timeout-ms', '2000', '--json', ...more);
  const ended = run(words, { terminal, signal: controller.signal });
  const stop = (): Promise<number> => {
    controller.abort();
    return ended;
  };
  onTestFinished(async () => void (await stop()));
  const { url, vkey } = await until('the witness serves', async () =>
    out.length > 0 ? JSON.parse(out[0]!) : null,
  );
  const health = async () => {
    const response = await fetch(`${url}/healthz`);
    // biome-ignore lint/suspicious/noExplicitAny: what comes back is what is being tested.
    return { status: response.status, channel: ((await response.json()) as any).channels[0] };
  };
  return {
    url,
    vkey,
    out,
    notes,
    stop,
    health,
    checkpoint: async (origin: string): Promise<SignedCheckpoint | null> => {
      const response = await fetch(`${url}${checkpointPath(origin)}`);
      return response.ok ? orThrow(parseCheckpoint(await response.text())) : null;
    },
    problem: (code: string) =>
      until(`the witness reports ${code}`, async () => {
        const found = await health();
        return found.channel.problem?.code === code ? found : null;
      }),
    signed: (size: number) =>
      until(`${size} blocks are signed`, async () => {
        const { status, channel } = await health();
        return status === 200 && channel.height === size ? true : null;
      }),
  };
}

export const originOf = (channel: ModelChannel): string => channel.checkpoint().origin;
