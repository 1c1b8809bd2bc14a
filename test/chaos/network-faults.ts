/**
 * Injects network faults between sites, and measures how soon a client and a consumer continue.
 *
 * A fault lasts until NATS has closed the affected routes and both have continued, so neither can
 * pass by waiting for the repair.
 */
import type { ChannelClient } from '@cairn/client';
import type { Sites } from '../support/sites.ts';
import { until } from '../support/until.ts';
import type { Recovery, Served } from './checker.ts';
import { type History, payloadOf } from './history.ts';

export const networkFaults = [
  'cut a follower from the leader',
  "lose the leader's site",
  'cut two followers apart',
  "freeze the leader's NATS server",
  "lose a follower's site",
  "restart the leader's NATS server",
] as const;

export type NetworkFault = (typeof networkFaults)[number];

const TIMEOUT_MS = 90_000;
/** Servers before 2.9.16 keep the route to a frozen server open while they send on it. */
const FROZEN_ROUTE_MS_MAX = 10_000;

export class NetworkFaults {
  readonly recoveries: Recovery[] = [];
  /** The blocks that the consumer received, in order. */
  readonly followed: Served[] = [];
  readonly #sites: Sites;
  readonly #channel: ChannelClient;
  readonly #history: History;

  constructor(sites: Sites, channel: ChannelClient, history: History) {
    this.#sites = sites;
    this.#channel = channel;
    this.#history = history;
  }

  /** Consumes blocks until `signal` aborts. Resolves to the error that ended the stream earlier. */
  async follow(channel: ChannelClient, signal: AbortSignal): Promise<unknown> {
    try {
      for await (const { number, hash } of channel.follow({ from: 0, signal })) {
        this.followed.push({ by: 'the consumer', number, hash });
      }
    } catch (error) {
      if (!signal.aborted) return error;
    }
    return null;
  }

  /** Injects one fault, and repairs it. */
  async inject(fault: NetworkFault, leader: string): Promise<void> {
    const sites = this.#sites;
    const { names } = sites.cluster;
    const observers = await this.#begin(fault, leader);
    const isFrozen = fault === "freeze the leader's NATS server";
    const deadlineMs = isFrozen ? performance.now() + FROZEN_ROUTE_MS_MAX : Infinity;
    const areClosed = async () => {
      if (performance.now() > deadlineMs) return true;
      const counts = await Promise.all(observers.map((site) => sites.countRoutes(site)));
      return counts.every((count) => count !== null && count < names.length - 1);
    };
    await until(`the routes close after "${fault}"`, areClosed, TIMEOUT_MS);
    this.recoveries.push({ fault, ms: await this.#measureRecovery() });
    sites.heal();
    if (sites.server(leader).isRunning()) sites.server(leader).signal('SIGCONT');
    else await sites.startServer(leader);
    await sites.waitForMesh();
    // The next fault must hit one orderer, and not two that share a server.
    for (const site of names) {
      const isBack = async () => {
        const own = (await sites.connections(site)).filter((name) => name.includes(site));
        return own.length === 2 && (await sites.cluster.readiness(site))?.ready;
      };
      await until(`${site} is ready on its own server`, isBack, TIMEOUT_MS);
    }
  }

  /** Starts the fault, and returns the sites whose servers will lose a route. */
  async #begin(fault: NetworkFault, leader: string): Promise<string[]> {
    const sites = this.#sites;
    const [follower, other] = sites.others(leader) as [string, string];
    switch (fault) {
      case 'cut a follower from the leader':
        sites.cut(leader, follower);
        return [leader, follower];
      case 'cut two followers apart':
        sites.cut(follower, other);
        return [follower, other];
      case "lose a follower's site":
        sites.isolate(follower);
        return sites.others(follower);
      case "lose the leader's site":
        sites.isolate(leader);
        return sites.others(leader);
      case "freeze the leader's NATS server":
        sites.server(leader).signal('SIGSTOP');
        return sites.others(leader);
      case "restart the leader's NATS server":
        sites.server(leader).signal('SIGUSR2');
        await sites.server(leader).ended;
        return sites.others(leader);
    }
  }

  /** Returns the time until a new transaction reaches the consumer, or Infinity if it does not. */
  async #measureRecovery(): Promise<number> {
    const id = `during-fault-${this.recoveries.length}`;
    const attempt = this.#history.begin(id);
    const place = await this.#channel
      .submit(payloadOf(id), { id, timeoutMs: TIMEOUT_MS })
      .catch(() => null);
    this.#history.end(attempt, place ? { kind: 'acknowledged', place } : { kind: 'unknown' });
    if (place === null) return Infinity;
    return until(
      'the consumer continues',
      () => this.followed.length > place.block,
      TIMEOUT_MS,
    ).then(
      () => performance.now() - attempt.submittedMs,
      () => Infinity,
    );
  }
}
