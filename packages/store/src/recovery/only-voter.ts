/**
 * Decides whether an orderer may give up its write-ahead log without an operator.
 *
 * A channel's only voter commits blocks alone, so its log may hold their last copy. It also gains
 * nothing from a new identity, because no quorum could admit it again. Config blocks bypass the log
 * (write-ahead-log.ts, I5), so the data file alone has the latest membership.
 */
import { type ChannelConfig, configOf, decodeBlock, orThrow, raftConfOf } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Disk } from '../disk.ts';
import { StoreError } from '../errors.ts';
import { readCatalog, requireStoreRecord } from '../format/catalog.ts';
import { readChannelState, requireBlock } from '../format/reading.ts';
import type { CatalogEntry } from '../types.ts';
import { attempt } from './verify.ts';

/** Returns why no other member is known to have the log's blocks, or null if one has them. */
export function whyLogIsNeeded(disk: Disk): string | null {
  const { catalogEntries, unreadable } = readCatalog(disk, requireStoreRecord(disk));
  const results = catalogEntries.map((catalogEntry) =>
    attempt(() => isOnlyVoter(disk, catalogEntry)),
  );
  const names = catalogEntries.filter((_, at) => results[at] === true).map(({ name }) => name);
  if (names.length > 0) return `This orderer is the only voter of ${names.join(', ')}`;
  const isUnknown = unreadable.length > 0 || results.some((each) => each instanceof StoreError);
  return isUnknown
    ? "A channel's membership is damaged too, and this orderer may be its only voter"
    : null;
}

/** The lost log may have committed any config block after the last one that is known to be. */
function isOnlyVoter(disk: Disk, catalogEntry: CatalogEntry): boolean {
  const { configBlocks, hard } = readChannelState(disk, catalogEntry);
  const committed = configBlocks.findLastIndex(({ index }) => index <= hard.commit);
  return configBlocks.slice(committed).some(({ number }) => {
    const block = orThrow(decodeBlock(nodeCrypto, requireBlock(disk, catalogEntry, number)));
    return votesAlone(orThrow(configOf(block)), catalogEntry.directory);
  });
}

/** During a membership change, the old and the new voters each need a quorum. */
function votesAlone(config: ChannelConfig, directory: number): boolean {
  const own = config.nodes.find((node) => node.directory === directory);
  if (own === undefined || config.removed) return false;
  const { voters, outgoing } = raftConfOf(config);
  return [voters, outgoing].some((ids) => ids.length === 1 && ids[0] === own.id);
}
