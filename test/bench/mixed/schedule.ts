/**
 * The events of a run. They happen one at a time, and each waits until the cluster has recovered.
 * After the upgrades, only the second and third orderers restart, so the first shows a memory trend.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { FULL_SPEED, type LinkSpeed } from '../../support/tcp-proxy.ts';
import { thisCheckout } from '../support/checkout.ts';
import { type Deployment, runCommand } from './deployment.ts';
import type { Service } from './service.ts';
import type { Timeline } from './timeline.ts';
import { waitUntil } from './wait.ts';

/** Fractions of the run. */
const DOWNTIME = 0.01;
const SLOW_PERIOD = 0.12;

interface Run {
  readonly deployment: Deployment;
  readonly timeline: Timeline;
}

type Step = readonly [startFraction: number, perform: () => Promise<void>];

export async function runSchedule(run: Run, slowSpeed: LinkSpeed): Promise<void> {
  const { orderers, applications, previousRelease } = run.deployment;
  const services = [...orderers, ...applications];
  const upgrades: Step[] =
    previousRelease === null
      ? []
      : [
          [0.05, () => restartInTurn(run, 'upgrade', services, thisCheckout)],
          [0.13, () => restartInTurn(run, 'rollback', services.toReversed(), previousRelease)],
          [0.21, () => restartInTurn(run, 'second upgrade', services, thisCheckout)],
        ];
  const steps: Step[] = [
    ...upgrades,
    [0.36, () => kill(run, 'leader', orderers[1]!)],
    [0.43, () => kill(run, 'follower', orderers[2]!)],
    [0.5, () => slowDown(run, slowSpeed)],
    [0.68, () => kill(run, 'leader', orderers[2]!)],
    [0.76, () => kill(run, 'follower', orderers[1]!)],
    [0.85, () => backUp(run)],
  ];
  for (const [startFraction, perform] of steps) {
    await run.timeline.sleepUntil(startFraction);
    for (const orderer of orderers) await orderer.waitUntilReady();
    await perform();
  }
  await run.timeline.sleepUntil(1);
}

/** The second orderer is killed, so that each release starts on data that the other left in a crash. */
async function restartInTurn(
  { deployment, timeline }: Run,
  name: string,
  services: readonly Service[],
  checkout: string,
): Promise<void> {
  for (const service of services) {
    await timeline.during(`${name} of ${service.name}`, async () => {
      await (service === deployment.orderers[1] ? service.kill() : service.stop());
      await service.start(checkout);
    });
  }
}

/** The role is the victim's role in the first channel. */
async function kill(run: Run, role: 'leader' | 'follower', victim: Service): Promise<void> {
  const { deployment, timeline } = run;
  await makeLeader(run, role === 'leader' ? victim : deployment.orderers[0]!);
  await timeline.during(`SIGKILL of ${role} ${victim.name}`, async () => {
    await victim.kill();
    await sleep(DOWNTIME * timeline.durationMs);
    await victim.start(thisCheckout);
  });
}

/** Transfers the leadership of the first channel, unless the orderer already has it. */
async function makeLeader({ deployment, timeline }: Run, { name }: Service): Promise<void> {
  const { cluster, channels, natsUrl } = deployment;
  const orderer = cluster.orderers.find((each) => each.name === name)!;
  const isLeader = async () =>
    (await orderer.metrics()).get(`cairn_raft_is_leader{channel="${channels[0]}"}`) === 1;
  if (await isLeader()) return;
  const words = ['member', 'transfer-leader', name, '--channel', channels[0]!, '--server', natsUrl];
  await timeline.during(`leadership transfer to ${name}`, () =>
    waitUntil(`${name} is the leader`, async () => {
      // On a busy machine, a transfer can time out, or another election can follow it.
      await runCommand(cluster, ...words).catch((error: Error) => timeline.log(error.message));
      return isLeader();
    }),
  );
}

/** The distant orderer starts as a follower of the first channel, and leads it from halfway. */
async function slowDown(run: Run, speed: LinkSpeed): Promise<void> {
  const { orderers, ordererLink, clientLink } = run.deployment;
  const distant = orderers.at(-1)!;
  const halfMs = (SLOW_PERIOD * run.timeline.durationMs) / 2;
  await makeLeader(run, orderers[0]!);
  await run.timeline.during(`slow links of ${distant.name} and the far client`, async () => {
    for (const link of [ordererLink, clientLink]) link.speed = speed;
    await sleep(halfMs);
    await makeLeader(run, distant);
    await sleep(halfMs);
    for (const link of [ordererLink, clientLink]) link.speed = FULL_SPEED;
  });
}

async function backUp({ deployment, timeline }: Run): Promise<void> {
  const { cluster, channels, natsUrl } = deployment;
  const { name } = deployment.orderers[0]!;
  const [backups, restored] = [join(cluster.folder, 'backups'), join(cluster.folder, 'restored')];
  await timeline.during(`backup of ${name}`, () =>
    runCommand(cluster, 'orderer', 'backup', name, '--to', backups, '--server', natsUrl),
  );
  const backup = join(backups, readdirSync(backups)[0]!);
  await runCommand(cluster, 'orderer', 'restore', backup, '--to', restored);
  const result = await runCommand(cluster, 'verify', '--data', restored);
  timeline.log(`Restored the backup elsewhere:\n${result.trimEnd()}`);
  const missing = channels.find((channel) => !result.includes(`${channel}:`));
  if (missing !== undefined) throw new Error(`The restored backup has no channel ${missing}.`);
}
