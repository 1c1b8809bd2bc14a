/** Relates a channel's writers policy to the organizations that own its keys. */
import type { ChannelSettings } from '@cairn/ledger';
import { notFound, usageError } from '@cairn/toolkit';
import { resolveSigningKeys } from '../directory/keys.ts';
import { knownOrganizations, type Organization, ownerOf } from '../directory/organizations.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import {
  describeUnknownWriter,
  isPublicKey,
  type KnownWriter,
  knownWriters,
} from '../directory/writers.ts';

/** A key in a writers policy for which no connected organization currently vouches. */
export interface StrayWriter {
  readonly key: string;
  readonly problem: string;
  readonly remedy: string;
}

export function findStrayWriters(
  { channel, policies }: Pick<ChannelSettings, 'channel' | 'policies'>,
  organizations: readonly Organization[],
  writers: readonly KnownWriter[],
): StrayWriter[] {
  if (organizations.length === 0) return [];
  const byKey = new Map(writers.map((writer) => [writer.key, writer]));
  return (policies.writers?.keys ?? []).flatMap((key) => {
    const writer = byKey.get(key);
    if (writer !== undefined) return judgeWriter(writer, channel) ?? [];
    if (ownerOf(organizations, key) !== null) return [];
    const problem = `No organization file names ${key}, a writer of ${channel}.`;
    const remedy = `Add its owner's latest file, exported with Cairn 0.15 or later, or remove the key with ${writerRemoval(key, channel)}.`;
    return { key, problem, remedy };
  });
}

export const writerRemoval = (target: string, channel: string): string =>
  `"cairn writer remove ${target} -c ${channel} --out change.yaml"`;

function judgeWriter(writer: KnownWriter, channel: string): StrayWriter | null {
  const { name, key, organization, state } = writer;
  const listed = `${name} (${key}), a writer of ${channel},`;
  switch (state) {
    case 'current':
      return null;
    case 'unexported': {
      const problem = `${listed} is not in your exported file, so the others cannot tell whose it is.`;
      const remedy = `Run "cairn organization export --out ${organization}.yaml", and send them the file.`;
      return { key, problem, remedy };
    }
    case 'retired': {
      const problem = `${listed} has a key that ${organization} has retired.`;
      return { key, problem, remedy: `Remove it with ${writerRemoval(key, channel)}.` };
    }
    case 'removed': {
      const problem = `${listed} belongs to ${organization}, which was removed.`;
      const remedy = `Remove its writers with ${writerRemoval(organization!, channel)}.`;
      return { key, problem, remedy };
    }
  }
}

/**
 * Resolves the arguments of `cairn writer remove` against the keys that a channel lists. A name stands
 * for all keys of that writer or organization, so that a revocation leaves no retired key behind.
 */
export function resolveRemovedWriters(
  clusterDir: ClusterDirectory,
  names: readonly string[],
  channel: string,
): (listed: readonly string[]) => string[] {
  if (names.every(isPublicKey)) return () => [...names];
  const [organizations, writers] = [knownOrganizations(clusterDir), knownWriters(clusterDir)];
  const selectors = names.map((name) => {
    const owned = writers.filter((each) => each.name === name || each.organization === name);
    const organization = organizations.find((each) => each.name === name);
    if (owned.length === 0 && organization === undefined) {
      const keys = resolveSigningKeys(clusterDir, [name], (quoted) => {
        throw usageError(`${describeUnknownWriter(clusterDir, quoted)}.`);
      });
      return () => keys;
    }
    const isOwned = (key: string) =>
      owned.some((each) => each.key === key) || ownerOf(organizations, key) === name;
    return (listed: readonly string[]) => {
      const keys = listed.filter(isOwned);
      if (keys.length > 0) return keys;
      throw notFound(
        `No writer of ${channel} is known to belong to ${name}. Run "cairn writer list -c ${channel}" to find writers without a name, and remove those by their keys.`,
      );
    };
  });
  return (listed) => selectors.flatMap((select) => select(listed));
}
