/**
 * Five orderers on a virtual host, with the channel `trade` on the first three. They have one owner,
 * or belong to three organizations. Each layout is built once, and then restored for every test.
 */
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  clientName,
  clusterDirectoryAt,
  launch,
  natsServerName,
  publicKeyOf,
  savedChannelIds,
  withClusterUser,
} from '@cairn/cluster';
import { encodeKey, toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { afterAll, expect } from 'vitest';
import { examineCluster } from '../../src/doctor/cluster.ts';
import type { KeySources } from '../../src/doctor/wrong-keys.ts';
import { type DiskContent, VirtualHost } from './virtual-host.ts';

/** Commands run as acme, which owns `first` and `spare` in both layouts. */
const layouts = {
  oneOwner: {
    first: 'orderer1',
    second: 'orderer2',
    third: 'orderer3',
    spare: 'orderer4',
    outsider: 'orderer5',
  },
  organizations: {
    first: 'acme-1',
    second: 'globex-1',
    third: 'globex-2',
    spare: 'acme-2',
    outsider: 'initech-1',
  },
};

export type Layout = keyof typeof layouts;

const keyOf = (seed: number) =>
  encodeKey(nodeCrypto.createSigner(new Uint8Array(32).fill(seed)).publicKey);
export const keys = { formerKey: keyOf(1), currentKey: keyOf(2) };

const PORTS = '--nats-port 0 --http-port 0 --operations-port 0';
const root = temporaryFolder(afterAll);
const live = join(root, 'live');
const snapshots = new Map<Layout, ReadonlyMap<string, DiskContent>>();

export const ownerOf = (orderer: string): string => /^(\w+)-/.exec(orderer)?.[1] ?? 'acme';

export class Deployment {
  readonly host: VirtualHost;
  readonly names: (typeof layouts)[Layout];
  readonly layout: Layout;
  channelId = '';

  private constructor(layout: Layout, seed: number) {
    this.layout = layout;
    this.names = layouts[layout];
    this.host = new VirtualHost(seed);
    rmSync(live, { recursive: true, force: true });
  }

  static async start(layout: Layout): Promise<Deployment> {
    if (!snapshots.has(layout)) await new Deployment(layout, 1).#build();
    const deployment = new Deployment(layout, 2);
    cpSync(join(root, layout), live, { recursive: true });
    for (const [name, disk] of snapshots.get(layout)!)
      deployment.host.disks.set(name, new Map(disk));
    deployment.channelId = savedChannelIds(deployment.directory())('trade')!;
    deployment.#startAll();
    deployment.host.world.runUntil(() => deployment.leader !== undefined, 10_000);
    await deployment.must('member transfer-leader {first} -c trade', ownerOf(deployment.leader!));
    return deployment;
  }

  get owners(): string[] {
    return [...new Set(Object.values(this.names).map(ownerOf))];
  }

  path = (...parts: string[]) => join(live, ...parts);
  directory = (owner = 'acme') => clusterDirectoryAt(this.path(owner));

  /** Replaces `{first}` and the like with names and keys, and `@` with the working directory. */
  expand(text: string): string {
    const values: Record<string, string> = {
      ...this.names,
      ...keys,
      seed: this.directory().signingSeed('admin'),
    };
    return text.replace(/\{(\w+)\}/g, (_, name) => values[name]!).replace(/(?<= )@/g, `${live}/`);
  }

  write(file: string, text: string): void {
    writeFileSync(this.path(file), this.expand(text));
  }

  /** Starts a command, which makes progress only while the host drives it. */
  async launch(line: string, owner = 'acme', environment: Record<string, string> = {}) {
    const words = [...this.expand(line).split(' '), '--dir', this.path(owner)];
    const variables = { ...environment, CAIRN_DIR: this.path(owner) };
    const { exitCode, out, notes } = await cairn(words, variables);
    return { exitCode, out, notes, text: `${out}\n${notes}`.trim() };
  }

  run(...command: Parameters<Deployment['launch']>) {
    return this.host.drive(this.launch(...command));
  }

  async must(line: string, owner = 'acme'): Promise<string> {
    const { exitCode, text } = await this.run(line, owner);
    expect(exitCode, `${line}: ${text}`).toBe(0);
    return text;
  }

  /** Returns the findings of `doctor` about the channels. */
  async examine(keySources?: KeySources): Promise<string> {
    const findings = await this.host.drive(
      withClusterUser(this.directory(), clientName, (connection) =>
        examineCluster(connection, { channels: [], orderers: [] }, [], keySources),
      ),
    );
    return findings.map(({ message, remedy }) => `${message} ${remedy}`).join('\n');
  }

  wait(durationMs: number): void {
    this.host.world.runFor(durationMs);
  }

  /** Starts an orderer as a service manager would, without the checks of `cairn orderer start`. */
  startOrderer(name: string): void {
    const directory = this.directory(ownerOf(name));
    const parameters = ['orderer', '--config', directory.ordererFile(name)];
    launch(directory, { name, command: 'cairn', parameters, environment: {} });
  }

  loseDisk(name: string): void {
    this.host.kill(name);
    rmSync(this.directory(ownerOf(name)).data(name), { recursive: true });
  }

  /** The open copies of `trade`, longest first. Assertions read these, and never run a command. */
  get copies() {
    return this.host.orderers
      .flatMap((orderer) => orderer.channel('trade') ?? [])
      .filter(({ identity }) => identity.channelId === this.channelId)
      .sort((one, other) => other.height - one.height);
  }

  get config() {
    return this.copies[0]!.config;
  }

  get leader(): string | undefined {
    return this.copies.find(({ isLeader }) => isLeader)?.leaderName ?? undefined;
  }

  get voters(): string[] {
    return this.config.nodes.filter(({ votes }) => votes).map(({ name }) => name);
  }

  /** Returns the height of the longest stored copy of each ledger, by channel id. */
  storedHeights(orderers = [...this.host.disks.keys()]): Map<string, number> {
    const heights = new Map<string, number>();
    for (const store of orderers.map((name) => this.host.storeOf(name))) {
      for (const { name, channelId } of store.channels()) {
        const id = toHex(channelId);
        heights.set(id, Math.max(heights.get(id) ?? 0, store.storedHeight(name)));
      }
    }
    return heights;
  }

  #startAll(): void {
    for (const owner of this.owners) {
      launch(this.directory(owner), {
        name: natsServerName,
        command: 'nats',
        parameters: [],
        environment: {},
      });
    }
    for (const name of Object.values(this.names)) this.startOrderer(name);
  }

  async #initOrganizations(): Promise<void> {
    for (const [at, owner] of this.owners.entries()) {
      const count = Object.values(this.names).filter((name) => ownerOf(name) === owner).length;
      await this.must(`init --organization ${owner} --orderers ${count} ${PORTS}`, owner);
      mkdirSync(this.path(owner, 'tls'));
      makeAuthority(this.path(owner, 'tls')).certify('nats', 'DNS:localhost');
      await this.must(
        `organization export --route localhost:${at + 1} --out @${owner}.yaml`,
        owner,
      );
    }
    for (const owner of this.owners) {
      for (const other of this.owners)
        if (other !== owner) await this.must(`organization add @${other}.yaml`, owner);
    }
  }

  async #build(): Promise<void> {
    mkdirSync(this.path('channels'), { recursive: true });
    const definition = 'channel: trade\nmembers: [{first}, {second}, {third}]\n';
    this.write('channels/trade.yaml', definition);
    if (this.layout === 'organizations') await this.#initOrganizations();
    else await this.must(`init --channels-dir @channels ${PORTS}`);
    this.#startAll();
    const listed = `[${publicKeyOf(this.directory().signingSeed('admin'))}, {formerKey}]`;
    const policies = `policies: { admins: { keys: ${listed}, required: 1 }, writers: { keys: ${listed} } }`;
    this.write('channels/trade.yaml', `${definition}batch: { maxTransactions: 77 }\n${policies}`);
    if (this.layout === 'oneOwner') await this.must('channel create -f @channels');
    else {
      await this.must('channel create -f @channels --out @trade.genesis');
      for (const owner of ['acme', 'globex'])
        await this.must('channel join -f @trade.genesis --yes', owner);
    }
    await this.must('submit -c trade --author {seed} first');
    this.wait(1_000);
    cpSync(live, join(root, this.layout), { recursive: true });
    snapshots.set(this.layout, this.host.disks);
  }
}
