/**
 * The promises to clients, held at the end of a run against the chain of every orderer.
 *
 *   1, 3  what was acknowledged stands exactly where it was said; one chain everywhere, whole, without gaps
 *   2     an id stands once
 *   4     what was refused for good stands nowhere; what was a conflict stands there with other bytes
 *   6     whatever an orderer has shown, it can show again, and it has not changed (`readers.ts`)
 */
import {
  type Block,
  decodeBlock,
  equalBytes,
  idAt,
  orThrow,
  toHex,
  transactionAt,
} from '@cairn/ledger';
import { verifyChain } from '../../support/verify-chain.ts';
import type { Verdict } from '../oracle/observer.ts';
import type { Cluster } from '../world/cluster.ts';
import type { Channel, SimulatedNode } from '../world/node.ts';
import type { ClientRequest } from './requests.ts';

interface Standing {
  readonly block: number;
  readonly index: number;
  readonly payload: Uint8Array;
}

export interface FinalChain {
  readonly blocks: readonly Block[];
  readonly standings: ReadonlyMap<string, Standing>;
}

/** The one chain of all orderers that show the channel; null if something is wrong with it. */
export function finalChain(
  cluster: Cluster,
  nodes: readonly SimulatedNode[],
  channelName: string,
  verdict: Verdict,
): FinalChain | null {
  const channels = nodes.flatMap((node) => node.channel(channelName) ?? []);
  const blockAt = (number: number): Uint8Array => {
    const holder = nodes.find(
      (node) =>
        number < (node.channel(channelName)?.visible.height ?? 0) &&
        !node.isElsewhere(channelName, number),
    );
    const bytes =
      holder?.channel(channelName)?.visible.bytesOf(number) ??
      cluster.archives?.blockOf(longest!.channelId, number);
    if (bytes == null) throw new Error(`block ${number} of ${channelName} is nowhere`);
    return bytes;
  };
  const longest = channels.reduce<Channel | null>(
    (best, each) => (each.visible.height > (best?.visible.height ?? 0) ? each : best),
    null,
  );
  if (longest === null) return null;
  const bytes = Array.from({ length: longest.visible.height }, (_, at) => blockAt(at));
  for (const node of nodes) compare(node, channelName, bytes, verdict);
  const valid = verifyChain(cluster.crypto, bytes);
  if (!valid.ok)
    verdict.fail('promise 3', `the chain of ${channelName} is not valid: ${JSON.stringify(valid)}`);
  const blocks = bytes.map((each) => orThrow(decodeBlock(cluster.crypto, each)));
  return { blocks, standings: standingsIn(blocks, verdict) };
}

function compare(
  node: SimulatedNode,
  channelName: string,
  bytes: readonly Uint8Array[],
  verdict: Verdict,
): void {
  const channel = node.channel(channelName);
  for (let number = 0; number < (channel?.visible.height ?? 0); number++) {
    if (node.isElsewhere(channelName, number)) continue;
    if (Buffer.compare(channel!.visible.bytesOf(number), bytes[number]!) === 0) continue;
    verdict.fail('promise 3', `${node.name} has another block ${number} in ${channelName}`);
    return;
  }
}

function standingsIn(blocks: readonly Block[], verdict: Verdict): Map<string, Standing> {
  const standings = new Map<string, Standing>();
  for (const { header, body } of blocks) {
    for (let index = 0; index < body.count; index++) {
      const id = idAt(body, index);
      const before = standings.get(id);
      if (before !== undefined) {
        const places = `${before.block}/${before.index} and ${header.number}/${index}`;
        verdict.fail('promise 2', `${id} stands twice: at ${places}`);
      }
      const { payload } = transactionAt(body, index);
      standings.set(id, { block: header.number, index, payload });
    }
  }
  return standings;
}

export function checkRequests(
  wishes: readonly ClientRequest[],
  chain: FinalChain,
  verdict: Verdict,
): void {
  const users = new Map<string, number>();
  for (const { id } of wishes) users.set(id, (users.get(id) ?? 0) + 1);
  for (const wish of wishes) checkRequest(wish, chain, users.get(wish.id) === 1, verdict);
}

function checkRequest(
  wish: ClientRequest,
  chain: FinalChain,
  isAlone: boolean,
  verdict: Verdict,
): void {
  const standing = chain.standings.get(wish.id);
  const isOwn = standing !== undefined && equalBytes(standing.payload, wish.payload);
  if (wish.isIllegal && isOwn) {
    verdict.fail('promise 4', `${wish.id} breaks a rule of form and stands in the chain`);
  }
  switch (wish.outcome) {
    case 'committed':
      checkReceipt(wish, chain, isOwn ? standing : undefined, verdict);
      break;
    case 'conflict':
      if (standing !== undefined && !isOwn) break;
      verdict.fail('promise 2', `${wish.id} was a conflict with other bytes that stand nowhere`);
      break;
    case 'refused':
      if (!isAlone || standing === undefined) break;
      verdict.fail('promise 4', `${wish.id} was refused for good and stands at ${standing.block}`);
      break;
    case 'unknown':
    case 'open':
      break;
  }
}

function checkReceipt(
  { id, place }: ClientRequest,
  { blocks }: FinalChain,
  standing: Standing | undefined,
  verdict: Verdict,
): void {
  const { block, index, blockHash } = place!;
  const told = `${id} was acknowledged at ${block}/${index}`;
  if (standing === undefined) {
    verdict.fail('promise 1', `${told} and is not in the chain of ${blocks.length} blocks`);
  } else if (standing.block !== block || standing.index !== index) {
    verdict.fail('promise 1', `${told} and stands at ${standing.block}/${standing.index}`);
  } else if (toHex(blocks[block]!.hash) !== blockHash) {
    verdict.fail('promise 1', `${told} in block ${blockHash}, which has another hash`);
  }
}
