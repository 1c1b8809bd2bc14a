/** Reads from the only member that still runs, while NATS keeps choosing the members that hang. */
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { until } from '../support/until.ts';

/** NATS picks the survivor for one request in three, so luck cannot pass this many rounds. */
const ROUNDS = 12;

test('the REST API and the CLI read every stored block', { timeout: 120_000 }, async () => {
  const cluster = await startCluster({ keepsPausedConnected: true });
  onTestFinished(() => cluster.close());
  const channel = (await cluster.sdk()).channel('mychannel');
  const { block } = await channel.submit('paid', { id: 'payment-17', certified: true });
  const { leader } = await cluster.settled();
  const survivor = cluster.names.find((name) => name !== leader)!;
  await until('the survivor has the checkpoint', async () => {
    const { certifiedHeight } = await channel.infoOf(survivor);
    return certifiedHeight === block + 1;
  });
  for (const name of cluster.names) if (name !== survivor) cluster.pause(name);
  await until('the survivor has lost its leader', async () => {
    return (await channel.infoOf(survivor)).leader === null;
  });

  const url = `${cluster.place(survivor).http}/v1/channels/mychannel`;
  const paths = [
    `blocks/${block}`,
    `blocks?from=0&to=${block}`,
    'transactions/payment-17',
    'transactions/payment-17/proof',
  ];
  for (const path of paths) {
    const responses = await Promise.all(
      Array.from({ length: ROUNDS }, () => fetch(`${url}/${path}`)),
    );
    expect(
      responses.map(({ status }) => status),
      path,
    ).toEqual(Array(ROUNDS).fill(200));
  }
  const verified = await cairnHere([
    'verify',
    '-c',
    'mychannel',
    '--json',
    '--dir',
    cluster.directory,
  ]);
  expect(JSON.parse(verified.stdout)).toMatchObject({ verified: block + 1, certified: block + 1 });
});
