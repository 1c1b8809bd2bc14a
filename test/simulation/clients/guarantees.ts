/**
 * Checks the client guarantees against every orderer's chain at the end of a run.
 *
 *   1, 3  Each acknowledged transaction is at the position in its receipt, and all orderers
 *         have the same valid chain.
 *   2     No id appears twice.
 *   4     A rejected transaction is absent, and a conflicting id has a different payload.
 *   6     A block that an orderer has served remains available and unchanged (`readers.ts`).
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
import type { FailureReporter } from '../oracle/observer.ts';
import type { Cluster } from '../world/cluster.ts';
import type { Channel, SimulatedNode } from '../world/node.ts';
import type { ClientRequest } from './requests.ts';

interface Position {
  readonly block: number;
  readonly index: number;
  readonly payload: Uint8Array;
}

export interface FinalChain {
  readonly blocks: readonly Block[];
  readonly positions: ReadonlyMap<string, Position>;
}

/**
 * Returns the longest chain and reports orderers that differ from it. Null if no orderer has the
 * channel.
 */
export function finalChain(
  cluster: Cluster,
  nodes: readonly SimulatedNode[],
  channelName: string,
  reporter: FailureReporter,
): FinalChain | null {
  const channels = nodes.flatMap((node) => node.channel(channelName) ?? []);
  const blockAt = (number: number): Uint8Array => {
    const holder = nodes.find(
      (node) =>
        number < (node.channel(channelName)?.visible.height ?? 0) &&
        !node.isPruned(channelName, number),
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
  for (const node of nodes) compare(node, channelName, bytes, reporter);
  const valid = verifyChain(cluster.crypto, bytes);
  if (!valid.ok)
    reporter.fail(
      'promise 3',
      `the chain of ${channelName} is not valid: ${JSON.stringify(valid)}`,
    );
  const blocks = bytes.map((each) => orThrow(decodeBlock(cluster.crypto, each)));
  return { blocks, positions: positionsIn(blocks, reporter) };
}

function compare(
  node: SimulatedNode,
  channelName: string,
  bytes: readonly Uint8Array[],
  reporter: FailureReporter,
): void {
  const channel = node.channel(channelName);
  for (let number = 0; number < (channel?.visible.height ?? 0); number++) {
    if (node.isPruned(channelName, number)) continue;
    if (Buffer.compare(channel!.visible.bytesOf(number), bytes[number]!) === 0) continue;
    reporter.fail('promise 3', `${node.name} has another block ${number} in ${channelName}`);
    return;
  }
}

function positionsIn(blocks: readonly Block[], reporter: FailureReporter): Map<string, Position> {
  const positions = new Map<string, Position>();
  for (const { header, body } of blocks) {
    for (let index = 0; index < body.count; index++) {
      const id = idAt(body, index);
      const before = positions.get(id);
      if (before !== undefined) {
        const places = `${before.block}/${before.index} and ${header.number}/${index}`;
        reporter.fail('promise 2', `${id} appears twice, at ${places}`);
      }
      const { payload } = transactionAt(body, index);
      positions.set(id, { block: header.number, index, payload });
    }
  }
  return positions;
}

export function checkRequests(
  requests: readonly ClientRequest[],
  chain: FinalChain,
  reporter: FailureReporter,
): void {
  const users = new Map<string, number>();
  for (const { id } of requests) users.set(id, (users.get(id) ?? 0) + 1);
  for (const request of requests)
    checkRequest(request, chain, users.get(request.id) === 1, reporter);
}

function checkRequest(
  request: ClientRequest,
  chain: FinalChain,
  isAlone: boolean,
  reporter: FailureReporter,
): void {
  const position = chain.positions.get(request.id);
  const isOwn = position !== undefined && equalBytes(position.payload, request.payload);
  if (request.isInvalid && isOwn) {
    reporter.fail('promise 4', `${request.id} is invalid but is in the chain`);
  }
  switch (request.outcome) {
    case 'committed':
      checkReceipt(request, chain, isOwn ? position : undefined, reporter);
      break;
    case 'conflict':
      if (position !== undefined && !isOwn) break;
      reporter.fail(
        'promise 2',
        `${request.id} got a conflict, but the chain has no other payload under that id`,
      );
      break;
    case 'refused':
      if (!isAlone || position === undefined) break;
      reporter.fail('promise 4', `${request.id} was rejected but is in block ${position.block}`);
      break;
    case 'unknown':
    case 'open':
      break;
  }
}

function checkReceipt(
  { id, place }: ClientRequest,
  { blocks }: FinalChain,
  position: Position | undefined,
  reporter: FailureReporter,
): void {
  const { block, index, blockHash } = place!;
  const told = `${id} was acknowledged at ${block}/${index}`;
  if (position === undefined) {
    reporter.fail('promise 1', `${told} and is not in the chain of ${blocks.length} blocks`);
  } else if (position.block !== block || position.index !== index) {
    reporter.fail('promise 1', `${told} but is at ${position.block}/${position.index}`);
  } else if (toHex(blocks[block]!.hash) !== blockHash) {
    reporter.fail('promise 1', `${told} in block ${blockHash}, which has another hash`);
  }
}
