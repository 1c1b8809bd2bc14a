/** A channel's only voter waits for its write-ahead log, or for an operator to accept the loss. */
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';

const NAME = 'orderer1';

test('an only voter without its log exits, and both remedies in its message work', {
  timeout: 240_000,
}, async () => {
  const cluster = await startCluster({ orderers: 1 });
  onTestFinished(() => cluster.close());
  const cairn = (...words: string[]) => cairnHere([...words, '--dir', cluster.directory]);
  const channel = (await cluster.sdk()).channel('mychannel');
  const { data } = cluster.place(NAME);
  const [log, elsewhere] = [join(data, 'data.wal'), join(cluster.directory, 'data.wal')];
  const crashAndStartWithoutLog = async (): Promise<void> => {
    await cluster.kill(NAME);
    renameSync(log, elsewhere);
    const orderer = await cluster.launch(NAME);
    expect(await orderer.ended).toBe(5);
    expect(orderer.output()).toMatch(/is missing.*only voter of mychannel.*log available/);
    expect(orderer.output()).toContain(`cairn orderer accept-log-loss ${data}`);
  };

  const { block } = await channel.submit('pay 5', { id: 'payment-17' });
  await crashAndStartWithoutLog();
  renameSync(elsewhere, log);
  await cluster.start(NAME);
  await cluster.settled();
  expect(await channel.transaction('payment-17')).toMatchObject({ block });

  await channel.submit('pay 6');
  await crashAndStartWithoutLog();
  const accepted = await cairn('orderer', 'accept-log-loss', data);
  expect(accepted).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('Accepted') });
  await cluster.start(NAME);
  await cluster.waitForNats();
  expect(await cairn('recover', '-c', 'mychannel', '--yes')).toMatchObject({ exitCode: 0 });
  const again = await channel.submit('pay 5', { id: 'payment-17' });
  expect(again).toMatchObject({ block, duplicate: true });
});
