/** The rows of the `cloud` benchmark that restart, back up or replace a member. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { timeSeconds } from '../support/load.ts';
import type { Figures } from '../support/report.ts';
import { EVICTION_INTERVAL_MS, observe, repeatDuring, trackDiskReads } from './observe.ts';
import { emptyCache, writeBriefly } from './read-rows.ts';
import type { Row } from './rows.ts';
import {
  evict,
  findFollower,
  findLeader,
  isRunning,
  type Member,
  type Target,
  WRITER,
  waitUntilReady,
} from './target.ts';

export const START_SECONDS = 'seconds until ready';
const POLL_MS = 250;
const STEP_TIMEOUT_MS = 20_000;
const FIRST_PROGRESS_TIMEOUT_MS = 120_000;

async function start({ cluster, writer }: Target, members: readonly Member[]): Promise<void> {
  await Promise.all(members.map(({ orderer }) => orderer.start(cluster.checkout)));
  await waitUntilReady(members);
  const canWrite = async () =>
    (await writer.request({ ...WRITER, action: 'write-once' })).completed > 0;
  await members[0]!.orderer.waitFor(
    'a write succeeded',
    canWrite,
    POLL_MS,
    FIRST_PROGRESS_TIMEOUT_MS,
  );
}

async function stopCleanly(member: Member): Promise<void> {
  const { orderer } = member;
  await orderer.stop();
  const exitCode = await orderer.current?.ended;
  if (exitCode !== 0) throw new Error(`${orderer.name} exited with ${exitCode} after SIGTERM.`);
  member.hasCrashed = false;
}

async function crash(member: Member, isPowerCut: boolean): Promise<void> {
  await member.orderer.kill();
  member.hasCrashed = true;
  // Rewriting the marker invalidates the evidence that no write was lost, as a reboot does.
  if (isPowerCut) writeFileSync(join(member.directory, 'open'), '');
}

/** Stops the members whose start the row measures. */
export async function prepareStart(target: Target, { kind, modifiers }: Row): Promise<void> {
  const members = modifiers.has('one') ? [await findFollower(target)] : target.members;
  if (kind === 'crash' && members.some(({ hasCrashed }) => hasCrashed)) {
    // Without a clean run in between, this would be a repeated crash, which has a longer check.
    await Promise.all(members.map(stopCleanly));
    await start(target, members);
  }
  await writeBriefly(target);
  await Promise.all(
    members.map((member) =>
      kind === 'start' ? stopCleanly(member) : crash(member, kind === 'power-cut'),
    ),
  );
  await Promise.all(members.map((member) => evict(member)));
}

export async function measureStart(target: Target, { kind }: Row): Promise<Figures> {
  const members = target.members.filter((member) => !isRunning(member));
  const diskReads = trackDiskReads(members);
  const starting = timeSeconds(() => start(target, members));
  const evictAll = () => Promise.all(members.map((member) => evict(member)));
  const seconds = await repeatDuring(starting, EVICTION_INTERVAL_MS, evictAll);
  const bytes = diskReads('bytes') / members.length;
  return {
    [START_SECONDS]: seconds,
    ...(kind === 'power-cut' && { 'seconds/GB': seconds / (target.ledgerBytes / 1e9) }),
    'MB read/member': bytes / 1e6,
    'disk reads/member': diskReads('requests') / members.length,
    'share of file read': bytes / target.ledgerBytes,
  };
}

const childrenOf = (pid: number): number[] =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g)?.map(Number) ?? [];

/** The leader writes the copy to its own volume, so reads and writes share the bandwidth. */
export async function measureBackup(target: Target): Promise<Figures> {
  const leader = await findLeader(target);
  const { orderer, volume } = leader;
  let path = '';
  const figures = await observe(target, async () => {
    const diskReads = trackDiskReads([leader]);
    const copying = timeSeconds(async () => {
      path = String((await target.cluster.cli('orderer', 'backup', orderer.name)).path);
    });
    const evictCopied = () => evict(leader, childrenOf(orderer.pid));
    const seconds = await repeatDuring(copying, EVICTION_INTERVAL_MS, evictCopied);
    return {
      'seconds/GB': seconds / (target.ledgerBytes / 1e9),
      'share of file read': diskReads('bytes') / target.ledgerBytes,
    };
  });
  rmSync(path, { recursive: true });
  await volume.trim();
  return figures;
}

/** Every round erases the same follower, because the other two members are the quorum. */
export async function prepareCatchUp(target: Target): Promise<void> {
  const follower =
    target.members.find((member) => !isRunning(member)) ?? (await findFollower(target));
  await follower.orderer.kill();
  rmSync(follower.directory, { recursive: true });
  await follower.volume.trim();
  await emptyCache(target);
}

/** The writer runs from the follower's start, but the rate counts from its first blocks. */
export async function measureCatchUp(target: Target): Promise<Figures> {
  const { orderer } = target.members.find((member) => !isRunning(member))!;
  const { blocks, seconds } = target.options;
  let height = 0;
  const exceeds = async (limit: number) => {
    height = await orderer.gauge('cairn_ledger_height');
    return height > limit;
  };
  const figures = await observe(target, async () => {
    await orderer.start(target.cluster.checkout);
    await orderer.waitFor(
      'it received blocks',
      () => exceeds(1),
      POLL_MS,
      FIRST_PROGRESS_TIMEOUT_MS,
    );
    const [firstHeight, endMs] = [height, performance.now() + seconds * 1_000];
    // The height advances in large steps, so the measurement starts and ends at a step.
    const isOver = async () => {
      const graceMs = (await exceeds(height)) ? 0 : STEP_TIMEOUT_MS;
      return height > blocks || performance.now() > endMs + graceMs;
    };
    const elapsed = await timeSeconds(() => orderer.waitFor('the row ended', isOver, POLL_MS));
    const rate = (height - firstHeight) / elapsed;
    return { 'blocks/s': rate, 'seconds/GB': blocks / rate / (target.ledgerBytes / 1e9) };
  });
  // An unfinished catch-up would disturb the measurement of the other checkout.
  await orderer.kill();
  return figures;
}
