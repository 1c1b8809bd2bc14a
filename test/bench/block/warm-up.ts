/** Times the first writes of a new cluster, during which V8 compiles the path of a block. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { say } from '../bench.ts';
import { startCairn } from '../support/cairn-cluster.ts';
import type { Checkout } from '../support/checkout.ts';
import { startCpuMeter } from '../support/cpu-time.ts';
import { CHANNEL, payloadOf, timeSeconds } from '../support/load.ts';
import { type Figures, format, report, systemOf } from '../support/report.ts';
import { runRounds } from '../support/rounds.ts';
import { type Workspace, withCleanUp } from '../support/workspace.ts';

const STEP_ENDS = [250, 1_000, 2_000, 4_000];

async function measureFirstWrites(workspace: Workspace, checkout: Checkout): Promise<Figures> {
  const cluster = await startCairn(workspace, checkout);
  await cluster.addChannel(CHANNEL);
  const client = await cluster.connect();
  workspace.defer(() => client.close());
  const [channel, payload] = [client.channel(CHANNEL), payloadOf(256)];
  const figures: Record<string, number> = {};
  let start = 0;
  for (const end of STEP_ENDS) {
    const writes = end - start;
    const readCpuUs = startCpuMeter({ servers: [...cluster.orderers, cluster.broker] });
    const seconds = await timeSeconds(async () => {
      for (let at = 0; at < writes; at++) await channel.submit(payload, { id: randomUUID() });
    });
    const step = `writes ${format(start + 1)} to ${format(end)}`;
    figures[`${step}, calls/s`] = writes / seconds;
    figures[`${step}, server CPU µs`] = readCpuUs(writes).servers!;
    start = end;
  }
  return figures;
}

export async function reportWarmUp(folder: string, checkouts: readonly Checkout[], rounds: number) {
  say('Each round starts a new cluster.');
  const trials = checkouts.map((checkout) => ({
    system: systemOf('Cairn', checkout),
    load: 'one caller',
    measure: () =>
      withCleanUp(join(folder, randomUUID()), (own) => measureFirstWrites(own, checkout)),
  }));
  report('After a start', await runRounds(trials, rounds));
}
