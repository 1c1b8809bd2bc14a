/**
 * Replays and checks a failover: stop the leader of five orderers, watch another take
 * over, and restart the first as a follower. Each step asserts the log lines of etcd's Raft and
 * Fabric, and queries with Fabric's metric names.
 *
 * The first leader is stopped, so it transfers leadership without a pre-vote. The second is killed,
 * so the others time out and run a pre-vote. Every running orderer must write each block, and
 * stopped orderers must write it after they restart.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { exitCodes, type Sample, WatchError } from '@cairn/grafana';
import {
  createdLine,
  electionLines,
  electionOf,
  endOf,
  inOrder,
  inWords,
  type LoggingOrderer,
  line,
  linesAfter,
  rejectionLine,
  returnLines,
  type Way,
  wasDisconnected,
  writingLine,
} from './log-lines.ts';

export interface FailoverStage {
  readonly channel: string;
  readonly orderers: readonly LoggingOrderer[];
  queryInstant(expression: string): Promise<Sample[]>;
  stop(orderer: string): Promise<unknown>;
  kill(orderer: string): Promise<unknown>;
  start(orderer: string): Promise<unknown>;
  /** Submits one transaction, and returns its block number. */
  submit(): Promise<number>;
  /** Announces the start of a step. */
  step(title: string): void;
  /** The maximum number of polls for each expectation, 100 ms apart. */
  readonly looksMax?: number;
  /** Reports a met expectation: a query and its result, or an orderer and its log line. */
  saw(where: string, what: string): void;
}

/**
 * The limit counts polls instead of seconds, so that a suspended or overloaded machine does not
 * time out.
 */
const LOOKS_MAX = 400;
const LOOK_AGAIN_MS = 100;

/**
 * Throws a `WatchError` with the expected and actual values at the first difference.
 */
export async function replayFailover(stage: FailoverStage): Promise<void> {
  const first = await leaderOf(stage);
  stage.step(`${first.name} leads ${stage.channel}, term ${first.term}`);
  await expectQueries(stage, { leader: first.name, reporting: stage.orderers.length });
  await expectElection(stage, first, 0);
  await expectBlock(stage, first, []);
  const second = await replace(stage, first, 'stop');
  await replace(stage, second, 'kill');
}

interface Leader {
  readonly name: string;
  readonly id: number;
  readonly term: number;
}

/** Waits until the metrics show exactly one leader, and returns it. */
async function leaderOf(stage: FailoverStage, except = ''): Promise<Leader> {
  const ofChannel = `channel="${stage.channel}"`;
  const name = await until(stage, 'one orderer leads', async () => {
    const leading = await stage.queryInstant(`cairn_raft_is_leader{${ofChannel}} == 1`);
    const [only] = leading.map(({ labels }) => labels.instance ?? '');
    return leading.length === 1 && only !== except ? only : null;
  });
  const own = async (metric: string): Promise<number> => {
    const [sample] = await stage.queryInstant(`${metric}{${ofChannel},instance="${name}"}`);
    return sample?.value ?? 0;
  };
  return { name, id: await own('cairn_raft_leader_id'), term: await own('cairn_raft_term') };
}

/** Stops or kills the leader, waits for its successor, and restarts it as a follower. */
async function replace(stage: FailoverStage, old: Leader, how: 'stop' | 'kill'): Promise<Leader> {
  const ends = endsOf(stage);
  stage.step(`cairn ${how} ${old.name}`);
  await stage[how](old.name);
  const next = await leaderOf(stage, old.name);
  const since = (name: string): number => ends.get(name) ?? 0;
  if (how === 'stop') {
    const handsOver = [line(`${old.id} starts to transfer leadership to ${next.id}`)];
    await expectLog(stage, old.name, since(old.name), handsOver);
  }
  const way = await expectElection(stage, next, since(next.name));
  if (how === 'stop' && way !== 'handOver')
    throw differs(`${next.name} was not told to take over.`);
  await expectQueries(stage, { leader: next.name, reporting: stage.orderers.length - 1 });
  const missed = await expectBlock(stage, next, [old.name]);
  await expectReturn(stage, { old, next, how, missed });
  return next;
}

interface Return {
  readonly old: Leader;
  readonly next: Leader;
  /** How the old leader was stopped. */
  readonly how: 'stop' | 'kill';
  /** A block that was committed while the old leader was down. */
  readonly missed: number;
}

async function expectReturn(
  stage: FailoverStage,
  { old, next, how, missed }: Return,
): Promise<void> {
  const ends = endsOf(stage);
  stage.step(`cairn start ${old.name}`);
  await stage.start(old.name);
  const fromByte = ends.get(old.name) ?? 0;
  await expectLog(stage, old.name, fromByte, returnLines(old.id, next.id));
  // NATS disconnects an orderer that stalls while it starts, and the pre-vote is then lost.
  if (!wasDisconnected(orderer(stage, old.name), fromByte))
    await expectLog(stage, next.name, ends.get(next.name) ?? 0, [rejectionLine(old.id, how)]);
  await expectLog(stage, old.name, fromByte, [writingLine(missed)]);
  await expectQueries(stage, { leader: next.name, reporting: stage.orderers.length });
  const { term } = await leaderOf(stage);
  if (term !== next.term) throw differs(`The term moved from ${next.term} to ${term}.`);
  stage.saw('term', `still ${term}: ${old.name} has not disturbed the leader`);
  await expectBlock(stage, next, []);
}

/** Checks the log lines of the leader's election, and returns how the election started. */
async function expectElection(
  stage: FailoverStage,
  leader: Leader,
  fromByte: number,
): Promise<Way> {
  const { name, id, term } = leader;
  const lines = () => linesAfter(orderer(stage, name), stage.channel, fromByte);
  const { way } = await until(
    stage,
    `the log of ${name} tells of its election in term ${term}`,
    () => electionOf(lines(), id, term),
  );
  const quorum = Math.floor(stage.orderers.length / 2) + 1;
  const election = () => electionOf(lines(), id, term)?.lines ?? [];
  await expectLines(stage, name, election, electionLines(leader, quorum, way));
  return way;
}

/**
 * Submits a transaction, checks that the leader creates its block and that every running orderer
 * writes it, and returns the block number.
 */
async function expectBlock(
  stage: FailoverStage,
  leader: Leader,
  away: readonly string[],
): Promise<number> {
  const ends = endsOf(stage);
  stage.step(`cairn submit -c ${stage.channel} 'watched'`);
  const block = await stage.submit();
  await expectLog(stage, leader.name, ends.get(leader.name) ?? 0, [createdLine(block)]);
  const writing = stage.orderers.filter(({ name }) => !away.includes(name));
  for (const { name } of writing) {
    await expectLog(stage, name, ends.get(name) ?? 0, [writingLine(block)]);
  }
  return block;
}

/**
 * Checks three queries with Fabric's metric names, and the two that Cairn recommends instead.
 */
async function expectQueries(
  stage: FailoverStage,
  expected: { readonly leader: string; readonly reporting: number },
): Promise<void> {
  const { channel, orderers } = stage;
  const { leader, reporting } = expected;
  const selected = `{channel="${channel}"}`;
  const only = ([sample]: readonly Sample[]) => `${sample?.value}`;
  const all = (samples: readonly Sample[]) => samples.map(({ value }) => value).join(' ');
  const leaders = (samples: readonly Sample[]) =>
    samples.flatMap(({ labels }) => (labels.channel === channel ? [labels.instance] : [])).join();
  const sizes = Array(reporting).fill(orderers.length).join(' ');
  await expectQuery(stage, 'consensus_etcdraft_is_leader>0', leader, leaders);
  await expectQuery(stage, `consensus_etcdraft_cluster_size${selected}`, sizes, all);
  await expectQuery(stage, `count(consensus_etcdraft_is_leader${selected})`, `${reporting}`, only);
  await expectQuery(stage, `max(cairn_raft_active_nodes${selected})`, `${reporting}`, only);
  await expectQuery(stage, `sum(cairn_raft_is_leader${selected})`, '1', only);
}

async function expectQuery(
  stage: FailoverStage,
  query: string,
  expected: string,
  read: (samples: readonly Sample[]) => string,
): Promise<void> {
  let seen = '';
  await until(
    stage,
    () => `${query} gives ${expected}, but it gave ${seen || 'nothing'}`,
    async () => {
      seen = read(await stage.queryInstant(query));
      return seen === expected ? true : null;
    },
  );
  stage.saw('query', `${query}  →  ${expected}`);
}

const endsOf = (stage: FailoverStage): ReadonlyMap<string, number> =>
  new Map(stage.orderers.map((one) => [one.name, endOf(one)]));

function orderer({ orderers }: FailoverStage, name: string): LoggingOrderer {
  const found = orderers.find((one) => one.name === name);
  if (found === undefined) throw differs(`${name} leads, and is not in this cluster.`);
  return found;
}

/** Waits until the log matches the patterns after the byte offset. */
function expectLog(
  stage: FailoverStage,
  name: string,
  fromByte: number,
  patterns: readonly RegExp[],
): Promise<void> {
  const source = orderer(stage, name);
  return expectLines(stage, name, () => linesAfter(source, stage.channel, fromByte), patterns);
}

/** Waits until the patterns match in order. Other lines may occur between them. */
async function expectLines(
  stage: FailoverStage,
  name: string,
  read: () => readonly string[],
  patterns: readonly RegExp[],
): Promise<void> {
  let missing: RegExp | undefined;
  const found = await until(
    stage,
    () => `the log of ${name} says "${missing === undefined ? '' : inWords(missing)}"`,
    () => {
      const matches = inOrder(read(), patterns);
      missing = patterns[matches.length];
      return missing === undefined ? matches : null;
    },
  );
  for (const text of found) stage.saw(name, text);
}

const differs = (sentence: string): WatchError => new WatchError(exitCodes.failed, sentence);

async function until<T>(
  { looksMax = LOOKS_MAX }: FailoverStage,
  what: string | (() => string),
  look: () => Promise<T | null | undefined> | T | null | undefined,
): Promise<T> {
  for (let looks = 0; looks < looksMax; looks++) {
    const found = await look();
    if (found !== null && found !== undefined) return found;
    await sleep(LOOK_AGAIN_MS);
  }
  const expected = typeof what === 'string' ? what : what();
  const patienceSeconds = (looksMax * LOOK_AGAIN_MS) / 1000;
  throw differs(`Expected within ${patienceSeconds} s: ${expected}.`);
}
