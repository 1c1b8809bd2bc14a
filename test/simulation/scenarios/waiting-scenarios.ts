/** Scenarios in which many channels wait at once, and must not multiply the load. */
import { createClient } from '@cairn/client';
import { Link } from '../world/link.ts';
import { clockOf } from '../world/node-clock.ts';
import { createRng } from '../world/random.ts';
import { CHANNEL } from './harness.ts';
import type { Scenario } from './scenario.ts';

const CHANNELS = [CHANNEL, ...Array.from({ length: 39 }, (_, at) => `tenant${at}`)];
const READS_PER_CHANNEL = 20;
const OUTAGE_MS = 3_000;
/** A connection retries 200 times per second, and each retry gets a reply. */
const MESSAGES_PER_MS_MAX = 0.5;

export const waitingScenarios: readonly Scenario[] = [
  {
    key: 'restart storm',
    name: 'a client that waits for many channels to restart retries at a bounded rate',
    options: { channels: CHANNELS, isWatched: false },
    play(harness) {
      const { cluster } = harness;
      const { world, crypto } = cluster;
      harness.start('orderer1');
      harness.run(100);
      let messages = 0;
      const link = new Link(world, () => messages++);
      const client = createClient(cluster.connectClient('application', link), {
        clock: clockOf(world, { rate: 1, wallAheadMs: 0 }, (run) => run()),
        random: createRng(1, 'application'),
        crypto,
      });
      // The calls are still waiting when the scenario ends, so only their messages matter.
      for (const name of CHANNELS) {
        for (let count = 0; count < READS_PER_CHANNEL; count++) {
          client
            .channel(name)
            .height({ timeoutMs: 60_000 })
            .catch(() => {});
        }
      }
      // The first attempts are the application's own load.
      harness.run(500);
      messages = 0;
      harness.run(OUTAGE_MS);
      harness.check(messages > 0, 'the client keeps retrying');
      const messagesMax = MESSAGES_PER_MS_MAX * OUTAGE_MS;
      harness.check(messages <= messagesMax, `waiting took ${messages} messages`);
    },
  },
];
