/** Tells the reader of a channel's settings whose keys they list, and whom nobody vouches for. */
import {
  type ClusterDirectory,
  describeKey,
  describeWriter,
  findStrayWriters,
  type KnownWriter,
  knownOrganizations,
  type Organization,
  ownerOf,
  readableWriters,
  readOrganizationFiles,
  type StrayWriter,
} from '@cairn/cluster';
import type { ChannelSettings } from '@cairn/ledger';
import { formatCount } from '@cairn/toolkit';

const ADDED_STRAYS_SHOWN_MAX = 5;

const strayKinds = {
  removed: 'of a removed organization',
  retired: 'retired',
  unexported: 'not exported yet',
  unknown: 'unknown',
};

export class KeyOwners {
  readonly organizations: readonly Organization[];
  readonly #clusterDir: ClusterDirectory;
  #names: ReturnType<typeof readableWriters> | undefined;

  constructor(clusterDir: ClusterDirectory, organizations = knownOrganizations(clusterDir)) {
    this.#clusterDir = clusterDir;
    this.organizations = organizations;
  }

  /** For commands that only read, which an account without access to the keys can run. */
  static readable(clusterDir: ClusterDirectory): KeyOwners {
    for (const read of [knownOrganizations, readOrganizationFiles]) {
      try {
        return new KeyOwners(clusterDir, read(clusterDir));
      } catch {
        // `cairn doctor` reports damaged files.
      }
    }
    return new KeyOwners(clusterDir, []);
  }

  /** Most changes list no writer, and reading the users derives a key for each. */
  #readNames() {
    this.#names ??= readableWriters(this.#clusterDir);
    return this.#names;
  }

  #writerOf(key: string): KnownWriter | undefined {
    return this.#readNames().writers.find((writer) => writer.key === key);
  }

  /** Returns `KEY (acme)` for an orderer or administrator, and `KEY acme-shop (acme)` for a writer. */
  describe(key: string): string {
    const writer = ownerOf(this.organizations, key) === null ? this.#writerOf(key) : undefined;
    return writer ? `${key} ${describeWriter(writer)}` : describeKey(this.organizations, key);
  }

  annotate(lines: readonly string[]): string[] {
    return lines.map((line) => line.replace(/\bU[A-Z2-7]{55}\b/g, (key) => this.describe(key)));
  }

  /**
   * Warns about the writers of `after` that no organization vouches for. Unchanged writers get one
   * line in total, so that they do not hide the change. `before` is null for a new channel.
   */
  writerWarnings(before: ChannelSettings | null, after: ChannelSettings): string[] {
    if (this.organizations.length === 0 || after.policies.writers === undefined) return [];
    const { writers, warnings } = this.#readNames();
    const strays = findStrayWriters(after, this.organizations, writers);
    const listed = new Set(before?.policies.writers?.keys);
    const added = strays.filter(({ key }) => !listed.has(key));
    const unchanged = strays.filter(({ key }) => listed.has(key));
    const more = added.slice(ADDED_STRAYS_SHOWN_MAX);
    const list = `Run "cairn writer list -c ${after.channel}" to list the writers.`;
    return [
      ...warnings,
      ...added.slice(0, ADDED_STRAYS_SHOWN_MAX).map((stray) => this.#describeAdded(stray)),
      ...(more.length === 0 ? [] : [this.#summarize(more, 'more new writer')]),
      ...(unchanged.length === 0
        ? []
        : [`${this.#summarize(unchanged, 'existing writer')} ${list}`]),
    ];
  }

  /** The channel does not list the key yet, so advice to remove it does not apply. */
  #describeAdded({ key, problem, remedy }: StrayWriter): string {
    const state = this.#writerOf(key)?.state;
    if (state === 'unexported') return `${problem} ${remedy}`;
    if (state !== undefined) return problem;
    return `${problem} Before you approve it, add its owner's latest file, exported with Cairn 0.15 or later.`;
  }

  #summarize(strays: readonly StrayWriter[], noun: string): string {
    const states = strays.map(({ key }) => this.#writerOf(key)?.state ?? 'unknown');
    const counts = Object.entries(strayKinds).flatMap(([kind, label]) => {
      const { length } = states.filter((state) => state === kind);
      return length === 0 ? [] : `${length} ${label}`;
    });
    return `No organization vouches for ${formatCount(strays.length, noun)}: ${counts.join(', ')}.`;
  }

  /** Every connected NATS server can request any channel's blocks, so membership hides nothing. */
  readerWarnings({ channel, members }: ChannelSettings): string[] {
    const [, ...partners] = this.organizations;
    const outsiders = partners
      .filter((partner) => members.every(({ key }) => ownerOf([partner], key) === null))
      .map(({ name }) => name);
    if (outsiders.length === 0) return [];
    const subject = `${outsiders.join(', ')} ${outsiders.length === 1 ? 'is not a member' : 'are not members'}`;
    return [
      `${subject} of ${channel}, but can still read it, like every connected organization. To keep a channel confidential, create it in a second cluster that only its members join.`,
    ];
  }
}
