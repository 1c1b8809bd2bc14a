/** Reads the monitoring endpoints of local NATS servers. */
import { until } from './until.ts';

/** Returns null if the server does not respond, for example because a test has frozen it. */
export async function readMonitor<Reply>(port: number, path: string): Promise<Reply | null> {
  const url = `http://127.0.0.1:${port}/${path}`;
  try {
    return (await (await fetch(url, { signal: AbortSignal.timeout(2_000) })).json()) as Reply;
  } catch {
    return null;
  }
}

type Routes = { readonly routes?: readonly { readonly remote_id: string }[] };

/** Returns the number of servers to which a server has routes, or null if it does not respond. */
export async function countPeers(port: number): Promise<number | null> {
  const reply = await readMonitor<Routes>(port, 'routez');
  return reply && new Set((reply.routes ?? []).map((route) => route.remote_id)).size;
}

/**
 * Waits until servers that started together have opened every route to each other.
 *
 * One route to each peer is not enough. If two servers connect to each other at the same time, each
 * briefly lists the other, and both can then close their connection as a duplicate.
 */
export async function waitForAllRoutes(ports: readonly number[]): Promise<void> {
  const hasAllRoutes = async (port: number): Promise<boolean> => {
    const settings = await readMonitor<{ cluster: { pool_size?: number } }>(port, 'varz');
    const reply = await readMonitor<Routes>(port, 'routez');
    if (settings === null || reply === null) return false;
    // NATS 2.10 and later open a pool of routes, and one more for the system account.
    const routesPerPeer = (settings.cluster.pool_size ?? 0) + 1;
    return reply.routes?.length === routesPerPeer * (ports.length - 1);
  };
  const isComplete = async () => (await Promise.all(ports.map(hasAllRoutes))).every(Boolean);
  await until('the NATS servers have opened all routes', isComplete, 60_000);
}
