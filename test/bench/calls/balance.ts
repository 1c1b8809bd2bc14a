/** Spreads the leaders evenly, because a cluster that is still moving them is not idle. */
import { type DrainReply, subjectsOf } from '@cairn/transport';
import { connect } from 'nats';
import { until } from '../../support/until.ts';
import type { CairnCluster } from '../support/cairn-cluster.ts';

const TIMEOUT_MS = 120_000;

/** Transfers explicitly, because an older checkout may need minutes to balance itself. */
export async function balanceLeaders({ broker, orderers }: CairnCluster): Promise<void> {
  const connection = await connect({ servers: broker.url });
  const request = (orderer: string, verb: string, body = {}) =>
    connection.request(subjectsOf().admin(orderer, verb), JSON.stringify(body), {
      timeout: TIMEOUT_MS,
    });
  const transferOne = async (): Promise<boolean> => {
    // No orderer is drained, so this request only lists the channels that each one leads.
    const replies = await Promise.all(orderers.map(({ name }) => request(name, 'undrain')));
    const loads = replies.map((reply) => reply.json<DrainReply>());
    loads.sort((left, right) => left.leads.length - right.leads.length);
    const [least, most] = [loads[0]!, loads.at(-1)!];
    if (most.leads.length - least.leads.length <= 1) return false;
    await request(most.orderer, 'transfer', { channel: most.leads[0], to: least.orderer });
    return true;
  };
  try {
    await until('the leaders are balanced', async () => !(await transferOne()), TIMEOUT_MS);
  } finally {
    await connection.close();
  }
}
