/** An application that writes throughout a procedure, and then checks its receipts. */
import { expect } from 'vitest';
import type { Deployment } from './deployment.ts';

export interface Receipt {
  readonly channel: string;
  readonly id: string;
  readonly block: number;
  readonly index: number;
  readonly blockHash: string;
  readonly waitMs: number;
}

/** Submits to every channel while `work` runs, and at least five times. A failed submission fails the test. */
export async function writeDuring(
  deployment: Deployment,
  { label, channels }: { readonly label: string; readonly channels: readonly string[] },
  work: () => Promise<unknown> = async () => {},
): Promise<Receipt[]> {
  await deployment.administer('touch /tmp/busy; rm -f /tmp/writing');
  const writer = `
    const receipts = [];
    for (let count = 0; count < 5 || existsSync('/tmp/busy'); count++) {
      for (const channel of ${JSON.stringify(channels)}) {
        const [id, startMs] = ['${label}-' + channel + '-' + count, performance.now()];
        const { block, index, blockHash } = await client.channel(channel).submit(id, { id, timeoutMs: 60_000 });
        receipts.push({ channel, id, block, index, blockHash, waitMs: performance.now() - startMs });
      }
      writeFileSync('/tmp/writing', '');
      await new Promise((resolve) => setTimeout(resolve, 250));
    }
    return receipts;`;
  // The writer ends with the work, however long that takes, and each submission has its own timeout.
  const writing = deployment.runProgram<Receipt[]>(writer, { timeoutS: 0 });
  const working = (async () => {
    await deployment.administer('timeout 90 sh -c "until [ -e /tmp/writing ]; do sleep 0.1; done"');
    await work();
  })().finally(() => deployment.administer('rm /tmp/busy'));
  const [receipts] = await Promise.all([writing, working]);
  const longestMs = Math.round(Math.max(...receipts.map(({ waitMs }) => waitMs)));
  // Tests do not limit times, because they run on busy machines.
  process.stdout.write(
    `${label}: ${receipts.length} receipts, and the longest wait was ${longestMs} ms\n`,
  );
  return receipts;
}

/** Looks up each receipt's transaction, and compares every member's blocks. */
export async function expectReceiptsToHold(deployment: Deployment, receipts: readonly Receipt[]) {
  const wanted = receipts.map(({ waitMs: _, ...receipt }) => receipt);
  // A script is one argument, which has a limited size.
  await deployment.administer(': >/tmp/ids');
  for (let at = 0; at < wanted.length; at += 1_000) {
    const lines = wanted.slice(at, at + 1_000).map(({ channel, id }) => `${channel} ${id}`);
    await deployment.administer(`echo '${lines.join('\n')}' >>/tmp/ids`);
  }
  const found = await deployment.runProgram(`
    const found = [];
    for (const line of readFileSync('/tmp/ids', 'utf8').trim().split('\\n')) {
      const [channel, id] = line.split(' ');
      const { block, index, blockHash } = (await client.channel(channel).lookup(id)) ?? {};
      found.push({ channel, id, block, index, blockHash });
    }
    return found;`);
  expect(found).toEqual(wanted);
  for (const channel of new Set(wanted.map((receipt) => receipt.channel)))
    await deployment.administer(`cairn verify -c ${channel}`);
}
