/**
 * Builds the trusted state that `cairn channel info --state` prints. Every reply is verified.
 *
 * Normally, a chain of handovers (proofs of voter changes) leads from the caller's older state, or
 * from the genesis block, to the current voters. If there is no such chain, as after
 * `cairn recover`, `readConfigHistory` finds the voters, and a majority of those must have signed
 * the checkpoint.
 *
 * If the channel has no administrators, a recovery cannot be authenticated, and operators must
 * compare the keys manually.
 */
import {
  type Block,
  type Crypto,
  certifiersOf,
  configOf,
  equalBytes,
  formatOrigin,
  isRecovery,
  LedgerError,
  type Node,
  orThrow,
  type SignedCheckpoint,
  type Trust,
  votersOf,
} from '@cairn/ledger';
import { CairnError, cairnError } from '@cairn/transport/errors';
import { hasCode, unverified } from './fork-error.ts';
import { type FromSeveralOptions, fromSeveral } from './from-several.ts';
import { LightClient } from './light-client.ts';
import { type LightFetch, readConfigHistory, TreeSource } from './tree-source.ts';
import { formatState, trustFromGenesis } from './verify-proof.ts';

/** Advances a light client that has a checkpoint. Returns whether it reached the newest block. */
type CatchUp = (light: LightClient) => Promise<boolean>;

export interface StateSource {
  readonly genesis: Uint8Array;
  readonly crypto: Crypto;
  readonly now: () => number;
  readonly fetch: LightFetch;
}

/** The result of `ChannelClient.findState`. */
export interface FoundState {
  /** The value for the `state` option of verifiers, light clients and channels. */
  readonly state: string;
  readonly voters: readonly Pick<Node, 'name' | 'key'>[];
  /**
   * True if the voters are authenticated: either the previous voters signed each voter change, or
   * administrators approved every change since the older state or the genesis block. If false,
   * compare the keys in the state with the orderers' keys manually.
   */
  readonly isProved: boolean;
  /**
   * True if the state covers every block that the leader reported during the call. If false, the
   * state is valid, but it may omit the newest blocks and voter changes.
   */
  readonly isCurrent: boolean;
  /**
   * The first and last of the blocks that the older state covered and `cairn recover` discarded, or
   * null if no such block was discarded.
   */
  readonly lost: readonly [first: number, last: number] | null;
}

const HISTORY_RETRIES: FromSeveralOptions = {
  answersMax: 5,
  isBadAnswer: (error) => error instanceof LedgerError || error instanceof CairnError,
};

/** Rejects with the same errors as `LightClient.update`. */
export async function findState(
  source: StateSource,
  before: string | null,
  catchUp: CatchUp = async () => false,
): Promise<FoundState> {
  const light = new LightClient({ ...source, state: before });
  const tree = new TreeSource(source.crypto, source.fetch);
  const { checkpoint, trust } = light;
  const older = checkpoint && { checkpoint, trust };
  try {
    return { ...(await latestStateOf(light, catchUp)), isProved: true, lost: null };
  } catch (error) {
    if (!(await isOtherHistory(tree, error, older))) throw error;
  }
  try {
    return await fromSeveral(() => stateFromHistory(source, tree, older, catchUp), HISTORY_RETRIES);
  } catch (error) {
    const { channel } = trust.config;
    const what = `${channel}: cannot build a trusted state from the orderers' replies`;
    throw unverified(what, error, channel);
  }
}

async function latestStateOf(light: LightClient, catchUp: CatchUp) {
  await light.update();
  const isCurrent = await catchUp(light);
  return { state: light.state, voters: votersOf(light.trust.config), isCurrent };
}

/**
 * Returns true if the error may mean that a recovery started a new history. If the new history is
 * shorter than the older state, orderers can only report that they are behind.
 */
async function isOtherHistory(
  tree: TreeSource,
  error: unknown,
  older: OlderState | null,
): Promise<boolean> {
  if (hasCode(error, 'PIN_NEEDED')) return true;
  if (older === null || !hasCode(error, 'STALE', 'NOT_CERTIFIED')) return false;
  return (await fetchLatestCheckpoint(tree)).origin !== older.trust.origin;
}

const fetchLatestCheckpoint = async (tree: TreeSource) => (await tree.update(1)).checkpoint;

interface OlderState {
  readonly checkpoint: SignedCheckpoint;
  readonly trust: Trust;
}

async function stateFromHistory(
  source: StateSource,
  tree: TreeSource,
  older: OlderState | null,
  catchUp: CatchUp,
) {
  const { crypto, genesis } = source;
  const checkpoint = await fetchLatestCheckpoint(tree);
  const { trust, blocks } = await readConfigHistory(
    tree,
    trustFromGenesis(crypto, genesis),
    checkpoint,
  );
  orThrow(certifiersOf(crypto, trust, checkpoint));
  const lost = older && (await findLostBlocks(tree, older, blocks, checkpoint));
  const light = new LightClient({ ...source, state: formatState({ trust, checkpoint }) });
  // The changes that led to the older state's configuration are already trusted.
  const known = blocks.findIndex(({ hash }) => older && equalBytes(hash, older.trust.block.hash));
  const isProved = blocks.slice(Math.max(0, known), -1).every(hasAdministrators);
  return { ...(await latestStateOf(light, catchUp)), isProved, lost };
}

const hasAdministrators = (block: Block): boolean =>
  orThrow(configOf(block)).policies.admins !== undefined;

/**
 * Returns the blocks that a recovery discarded. Throws if blocks of the older state are missing
 * from the new history and no recovery explains the loss.
 */
async function findLostBlocks(
  tree: TreeSource,
  { checkpoint: older, trust }: OlderState,
  blocks: readonly Block[],
  newest: SignedCheckpoint,
): Promise<FoundState['lost']> {
  const { channel } = trust.config;
  const beginning = blocks.findIndex(
    ({ hash }) => formatOrigin({ channel, history: hash }) === older.origin,
  );
  const recovery = blocks.slice(beginning + 1).find(isRecovery)?.header.number;
  if (recovery !== undefined && (beginning < 0 || recovery < older.size)) {
    return [Math.min(recovery, older.size - 1), older.size - 1];
  }
  const isAncestor = blocks.some(({ hash }) => equalBytes(hash, trust.block.hash));
  const prefix =
    isAncestor && older.size <= newest.size ? await tree.beginning(older.size, newest) : null;
  const isPrefixOfNewest = prefix !== null && equalBytes(prefix.root, older.root);
  if (isPrefixOfNewest) return null;
  const message = `${channel}: the orderers' history differs from your trusted state, and no recovery explains it. Keep the state, and compare the members with \`cairn verify\`.`;
  throw cairnError('VERIFICATION_FAILED', { channel, message });
}
