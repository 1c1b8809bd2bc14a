/**
 * Faults for runs with many channels. They destroy no data and rarely overlap, but they still
 * trigger hundreds of simultaneous elections and restarts that reopen every channel.
 */

import type { Rng } from '../world/random.ts';
import type { Action, PlannedAction } from './plan.ts';

export const orderers = ['orderer1', 'orderer2', 'orderer3'] as const;

const FIRST_MS = 5_000;
const QUIET_MS = { least: 10_000, most: 60_000 };

export function mildFaults(rng: Rng, untilMs: number): PlannedAction[] {
  const actions: PlannedAction[] = [];
  let atMs = FIRST_MS;
  while (atMs < untilMs) {
    actions.push([atMs, atMs === FIRST_MS ? crashOfLeader : mildFault(rng)]);
    atMs += rng.between(QUIET_MS.least, QUIET_MS.most);
  }
  return actions;
}

/** The first fault crashes the leader, so that even a short run has a leader change. */
const crashOfLeader: Action = { kind: 'crash', node: 'leader', downMs: 3_000 };

function mildFault(rng: Rng): Action {
  const node = rng.pick(orderers);
  const other = rng.pick(orderers.filter((name) => name !== node));
  const forMs = rng.between(1_500, 8_000);
  switch (rng.below(9)) {
    case 0:
    case 1:
      return { kind: 'crash', node, downMs: forMs };
    case 2:
      return { kind: 'isolate', node, direction: rng.pick(['both', 'from', 'to']), forMs };
    case 3:
      return {
        kind: 'cut',
        pairs: [
          [node, other],
          [other, node],
        ],
        forMs,
      };
    case 4:
      return { kind: 'network', behaviour: { lossRate: rng.pick([0.02, 0.1]) }, forMs };
    case 5:
      return { kind: 'stop', node, downMs: forMs };
    case 6:
      return { kind: 'pause', node, forMs };
    case 7:
      return { kind: 'reconnect', node, awayMs: 500 };
    default:
      return { kind: 'crashAll', downMs: 1_000 };
  }
}
