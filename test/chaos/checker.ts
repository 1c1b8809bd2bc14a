/**
 * Compares the clients' history with the chains. The checks are pure, and run in linear time.
 *
 *   C1 Every acknowledged transaction is in the chain, unchanged and at its receipt's position.
 *   C2 No id appears twice, no rejected id appears, and every id was actually submitted.
 *   C3 All orderers have identical chains, which include every block that was ever served.
 *   C4 The independent verifier accepts the chain's numbers, links, roots, signatures and terms.
 *   C5 Every receipt has the correct block hash.
 *   C6 If one submission ended before another began, it comes first in the chain.
 *   C8 No term has two leaders.
 *
 * `kills.ts` adds C7 and C9, which apply only to some runs. `read-checker.ts` adds C10. Runs with
 * network faults add:
 *
 *   C11 A client and a consumer continue soon after a route closes, without waiting for the repair.
 *   C12 The consumer receives every block once and in order, and its stream never fails.
 */
import { createHash } from 'node:crypto';
import { ChainFault, IndependentVerifier } from '../support/independent-verifier.ts';
import { type Attempt, type History, type Place, payloadOf } from './history.ts';

export type Check =
  'C1' | 'C2' | 'C3' | 'C4' | 'C5' | 'C6' | 'C7' | 'C8' | 'C9' | 'C10' | 'C11' | 'C12';

export interface Fault {
  readonly check: Check;
  readonly sentence: string;
}

/** Keyed by source: an orderer's name or its data directory. */
export type Chains = ReadonlyMap<string, readonly Buffer[]>;

/** A block that a client received during the run. */
export interface Served {
  readonly by: string;
  readonly number: number;
  readonly hash: string;
}

/** The time from the closing of a route until a new transaction reached the consumer. */
export interface Recovery {
  readonly fault: string;
  readonly ms: number;
}

export interface NetworkEvidence {
  readonly recoveries: readonly Recovery[];
  readonly recoveryMsMax: number;
  /** The blocks that the consumer received, in order. */
  readonly followed: readonly Served[];
  /** The error that ended the consumer's stream, or null. */
  readonly followError: unknown;
}

export interface Evidence {
  readonly history: History;
  readonly chains: Chains;
  readonly served: readonly Served[];
  /** The "became leader" lines from all logs. */
  readonly leaders: readonly { readonly orderer: string; readonly term: number }[];
  readonly network?: NetworkEvidence;
  /** Allows unknown ids, for a channel that was in use before the history began. */
  readonly strangersAllowed?: boolean;
}

interface Found extends Place {
  readonly payload: string;
  /** The transaction's position in the whole channel. */
  readonly position: number;
}

export interface ChainContent {
  readonly transactions: ReadonlyMap<string, Found>;
  readonly hashes: readonly string[];
  readonly faults: readonly Fault[];
}

export function check(evidence: Evidence): Fault[] {
  const { history, chains, served, leaders } = evidence;
  const [chain] = chains.values();
  const content = readChain(chain ?? []);
  return [
    ...content.faults,
    ...checkEqual(chains),
    ...checkServed(served, content),
    ...checkOutcomes(history, content),
    ...(evidence.strangersAllowed === true ? [] : checkUnknownIds(history, content)),
    ...checkOrder(history, content),
    ...checkLeaders(leaders),
    ...(evidence.network === undefined ? [] : checkNetwork(evidence.network, content)),
    ...history.contradictions.map(
      ({ id, sentence }): Fault => ({ check: 'C1', sentence: `${id}: ${sentence}` }),
    ),
  ];
}

/** Checks C4, and extracts the data transactions for the other checks. */
export function readChain(chain: readonly Buffer[]): ChainContent {
  const verifier = new IndependentVerifier();
  const transactions = new Map<string, Found>();
  const hashes: string[] = [];
  try {
    for (const [block, bytes] of chain.entries()) {
      const added = verifier.add(bytes);
      const blockHash = verifier.newestHash;
      hashes.push(blockHash);
      for (const { id, index, payload } of added) {
        if (id === `config-${block}`) continue;
        const position = transactions.size;
        transactions.set(id, {
          block,
          index,
          blockHash,
          payload: payload.toString('utf8'),
          position,
        });
      }
    }
  } catch (error) {
    if (!(error instanceof ChainFault)) throw error;
    // The verifier also detects duplicate ids, which belong to C2.
    const about = error.message.includes('twice') ? 'C2' : 'C4';
    return { transactions, hashes, faults: [{ check: about, sentence: error.message }] };
  }
  return { transactions, hashes, faults: [] };
}

function checkEqual(chains: Chains): Fault[] {
  const [first, ...rest] = chains;
  if (first === undefined) return [{ check: 'C3', sentence: 'there is no chain' }];
  const [firstName, firstChain] = first;
  return rest.flatMap(([name, chain]): Fault[] => {
    const number = firstChain.findIndex((bytes, i) => chain[i]?.equals(bytes) !== true);
    if (number >= 0) {
      return [{ check: 'C3', sentence: `block ${number} of ${name} is not that of ${firstName}` }];
    }
    if (chain.length === firstChain.length) return [];
    return [{ check: 'C3', sentence: `${name} has ${chain.length}, not ${firstChain.length}` }];
  });
}

function checkServed(served: readonly Served[], { hashes }: ChainContent): Fault[] {
  return served
    .filter(({ number, hash }) => hashes[number] !== hash)
    .map(({ by, number }) => ({
      check: 'C3',
      sentence: `${by} served a block ${number} that is not in the chain`,
    }));
}

function checkOutcomes(history: History, { transactions }: ChainContent): Fault[] {
  const faults: Fault[] = [];
  for (const { id, outcome } of history.attempts.values()) {
    const found = transactions.get(id);
    if (found !== undefined && found.payload !== payloadOf(id)) {
      faults.push({ check: 'C1', sentence: `${id} is in the chain with other bytes` });
    }
    if (outcome.kind === 'open') {
      faults.push({ check: 'C1', sentence: `${id} never ended` });
    } else if (outcome.kind === 'refused' && found !== undefined) {
      const where = `block ${found.block}`;
      faults.push({ check: 'C2', sentence: `${id}, refused ${outcome.code}, is in ${where}` });
    } else if (outcome.kind === 'acknowledged') {
      faults.push(...checkPlace(id, outcome.place, found));
    }
  }
  return faults;
}

function checkPlace(id: string, told: Place, found: Found | undefined): Fault[] {
  const place = `block ${told.block}, index ${told.index}`;
  if (found === undefined) {
    return [{ check: 'C1', sentence: `${id}, acknowledged at ${place}, is not in the chain` }];
  }
  if (found.block !== told.block || found.index !== told.index) {
    const where = `block ${found.block}, index ${found.index}`;
    return [{ check: 'C1', sentence: `${id}, acknowledged at ${place}, is at ${where}` }];
  }
  if (found.blockHash === told.blockHash) return [];
  return [
    { check: 'C5', sentence: `the receipt of ${id} names another hash of block ${told.block}` },
  ];
}

/** C2: every transaction in the chain was submitted. */
function checkUnknownIds(history: History, { transactions }: ChainContent): Fault[] {
  return [...transactions.keys()]
    .filter((id) => !history.attempts.has(id))
    .map((id) => ({ check: 'C2', sentence: `${id} is in the chain, and nobody submitted it` }));
}

/** C6: walks backward, checking that no later transaction ended before this one began. */
function checkOrder(history: History, { transactions }: ChainContent): Fault[] {
  const faults: Fault[] = [];
  let earliest: Attempt | null = null;
  for (const id of [...transactions.keys()].reverse()) {
    const attempt = history.attempts.get(id);
    if (attempt === undefined) continue;
    if (earliest !== null && earliest.endedMs < attempt.submittedMs) {
      const sentence = `${earliest.id} ended before ${id} began, and comes after it`;
      faults.push({ check: 'C6', sentence });
    }
    const isAcknowledged = attempt.outcome.kind === 'acknowledged';
    if (isAcknowledged && (earliest === null || attempt.endedMs < earliest.endedMs)) {
      earliest = attempt;
    }
  }
  return faults;
}

function checkLeaders(leaders: Evidence['leaders']): Fault[] {
  const byTerm = new Map<number, string>();
  const faults: Fault[] = [];
  for (const { orderer, term } of leaders) {
    const other = byTerm.get(term) ?? orderer;
    byTerm.set(term, other);
    if (other !== orderer) {
      faults.push({ check: 'C8', sentence: `${other} and ${orderer} both led in term ${term}` });
    }
  }
  return faults;
}

function checkNetwork(network: NetworkEvidence, { hashes }: ChainContent): Fault[] {
  const { recoveries, recoveryMsMax, followed, followError } = network;
  const faults = recoveries
    .filter(({ ms }) => ms > recoveryMsMax)
    .map(
      ({ fault, ms }): Fault => ({
        check: 'C11',
        sentence: `"${fault}" stalled clients for ${Math.round(ms)} ms`,
      }),
    );
  const wrong = hashes.findIndex((hash, at) => followed[at]?.hash !== hash);
  if (followError !== null) {
    faults.push({ check: 'C12', sentence: `the consumer's stream failed: ${followError}` });
  } else if (wrong >= 0 || followed.length > hashes.length) {
    const at = wrong >= 0 ? wrong : hashes.length;
    faults.push({ check: 'C12', sentence: `the consumer's blocks differ from the chain at ${at}` });
  }
  return faults;
}

export function digestOf(chain: readonly Buffer[]): string {
  const hash = createHash('sha256');
  for (const bytes of chain) hash.update(bytes);
  return hash.digest('hex').slice(0, 16);
}
