/**
 * A checkpoint is certified by the cosignatures of a majority of the voters, counted by key. During
 * a membership change, a majority of the previous voters is also required.
 */

import type { ChannelConfig, Node } from '../config/config.ts';
import { votersOf } from '../config/membership.ts';
import { equalBytes } from '../encoding/bytes.ts';
import { decodeKey } from '../encoding/nkey.ts';
import { orThrow } from '../errors.ts';
import type { Cosignature } from './checkpoint.ts';

type Signers = readonly Pick<Cosignature, 'publicKey'>[];

export const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

/** The caller must already have verified the cosignatures. */
export function isCertified(config: ChannelConfig, cosignatures: Signers): boolean {
  return votingGroups(config).every((group) => hasMajority(group, cosignatures));
}

/** Returns the current voters and, during a membership change, the previous voters. */
export function votingGroups(config: ChannelConfig): readonly (readonly Node[])[] {
  const outgoing = config.nodes.filter(({ id }) => config.outgoing.includes(id));
  return outgoing.length === 0 ? [votersOf(config)] : [votersOf(config), outgoing];
}

export const hasMajority = (group: readonly Node[], cosignatures: Signers): boolean =>
  countSigners(group, cosignatures) >= majorityOf(group.length);

/** Counts how many of these nodes have signed. Two nodes with the same key count once. */
export function countSigners(nodes: readonly Node[], cosignatures: Signers): number {
  const keys = [...new Set(nodes.map(({ key }) => key))].map((key) => orThrow(decodeKey(key)));
  return keys.filter((key) => cosignatures.some(({ publicKey }) => equalBytes(key, publicKey)))
    .length;
}
