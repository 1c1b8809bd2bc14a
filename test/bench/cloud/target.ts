/** Starts one checkout's cluster, with a volume for each member, and the clients that use it. */
import { createHash, randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeSeed } from '@cairn/ledger';
import { DATA_FILE, renumberData, SCRUB_PARTS, Store, withLmdbDisk } from '@cairn/store';
import { fatal } from '../../support/fatal.ts';
import { until } from '../../support/until.ts';
import { type CairnCluster, type Orderer, startCairn } from '../support/cairn-cluster.ts';
import type { Checkout } from '../support/checkout.ts';
import { startGateway } from '../support/gateway.ts';
import { directoryOf, seedOf } from '../support/ledger/history.ts';
import { CHANNEL } from '../support/load.ts';
import { systemOf } from '../support/report.ts';
import { mountVolume, type Volume } from '../support/volume/volume.ts';
import { startWorker, type Worker } from '../support/worker.ts';
import type { Workspace } from '../support/workspace.ts';
import type { ClientPlan, ClientReport, ClientRequest, Route } from './client-process.ts';
import type { CloudOptions } from './flags.ts';
import type { LedgerImage } from './image.ts';

export const WRITER: Route = { user: 'application', isRest: false };
export const OTHER_USER = 'auditor';

export interface Member {
  readonly orderer: Orderer;
  readonly volume: Volume;
  /** The data directory on the volume. */
  readonly directory: string;
  /** Whether the latest start followed a crash. */
  hasCrashed: boolean;
}

export interface Target {
  readonly system: string;
  readonly options: CloudOptions;
  readonly ledgerBytes: number;
  readonly cluster: CairnCluster;
  readonly members: readonly Member[];
  readonly writer: Worker<ClientRequest, ClientReport>;
  readonly reader: Worker<ClientRequest, ClientReport>;
}

async function moveToVolume(orderer: Orderer, volume: Volume, blocks: number): Promise<Member> {
  const { name, place } = orderer;
  const directory = join(volume.path, 'data');
  mkdirSync(directory, { mode: 0o700 });
  renameSync(join(volume.path, DATA_FILE), join(directory, DATA_FILE));
  writeFileSync(`${place.data}.signing.nk`, `${encodeSeed(seedOf(name))}\n`);
  writeFileSync(
    place.config,
    JSON.stringify({ ...JSON.parse(readFileSync(place.config, 'utf8')), directory }),
  );
  // Among the blocks, the scrub reads the least, and so adds the least to each row's figures.
  const position = { part: SCRUB_PARTS.blocks, number: Math.floor(blocks / 2) };
  await withLmdbDisk({ directory, fatal }, (disk) =>
    Store.open(disk, { directory: () => 1 }).storeScrubPosition(CHANNEL, position),
  );
  await renumberData(directory, directoryOf(name));
  return { orderer, volume, directory, hasCrashed: false };
}

function writeUsers(path: string, tokens: ClientPlan['tokens']): void {
  const users = Object.entries(tokens).map(([name, token]) => ({
    name,
    tokenSha256: createHash('sha256').update(token).digest('hex'),
    maySubmit: true,
    channels: null,
  }));
  writeFileSync(path, JSON.stringify({ tokensRequired: true, users }));
}

export async function startTarget(
  workspace: Workspace,
  checkout: Checkout,
  image: LedgerImage,
  options: CloudOptions,
): Promise<Target> {
  const { disk: profile, 'read-ahead': readAheadKb, blocks, transactions, rows } = options;
  const volumePlan = { tools: workspace.folder, image: image.path, profile, readAheadKb };
  const members: Member[] = [];
  const cluster = await startCairn(workspace, checkout, {
    async prepare(orderer) {
      members.push(await moveToVolume(orderer, await mountVolume(workspace, volumePlan), blocks));
    },
  });
  await waitUntilReady(members);
  const tokens = { [WRITER.user]: randomUUID(), [OTHER_USER]: randomUUID() };
  const usersFile = join(cluster.folder, 'users.json');
  writeUsers(usersFile, tokens);
  const usesRest = rows.some(({ modifiers }) => modifiers.has('rest'));
  const gatewayUrl = usesRest ? (await startGateway(workspace, cluster, usersFile)).url : undefined;
  const plan: ClientPlan = {
    checkout: checkout.path,
    natsUrl: cluster.broker.url,
    gatewayUrl,
    tokens,
    transactions,
  };
  const script = new URL('./client-process.js', import.meta.url);
  const startClient = () => startWorker<ClientRequest, ClientReport>(workspace, script, plan);
  const [writer, reader] = await Promise.all([startClient(), startClient()]);
  const system = systemOf('Cairn', checkout);
  return { system, options, ledgerBytes: image.ledgerBytes, cluster, members, writer, reader };
}

export const isRunning = ({ orderer }: Member): boolean => orderer.current?.isRunning() === true;

/** Polls more slowly than `waitForProbe`, which would take CPU time from a long startup check. */
export async function waitUntilReady(members: readonly Member[]): Promise<void> {
  for (const { orderer } of members) {
    const isReady = async () => {
      const response = await fetch(`${orderer.place.operations}/readyz`);
      await response.arrayBuffer();
      return response.ok;
    };
    await orderer.waitFor('it was ready', isReady, 50);
  }
}

export function findLeader({ members }: Target): Promise<Member> {
  return until(`${CHANNEL} has a leader`, async () => {
    const running = members.filter(isRunning);
    const gauges = running.map(({ orderer }) => orderer.gauge('cairn_raft_is_leader'));
    return running[(await Promise.all(gauges)).indexOf(1)];
  });
}

export async function findFollower(target: Target): Promise<Member> {
  const leader = await findLeader(target);
  return target.members.find((member) => member !== leader)!;
}

export function setThrottled({ members }: Target, isThrottled: boolean): void {
  for (const { volume } of members) volume.setThrottled(isThrottled);
}

export const evict = ({ volume, directory }: Member, pids: readonly number[] = []): Promise<void> =>
  volume.evict(join(directory, DATA_FILE), pids);
