/** Scripted replies, true or false, about a model channel's blocks and Merkle tree. */
import { concatBytes, utf8, utf8Decode } from '@cairn/ledger';
import { type ModelChannel, repliesOf, type Serve } from '@cairn/test/support/model-channel';
import {
  type BusMessage,
  CairnError,
  type ErrorCode,
  headerNames,
  rejection,
  subjectsOf,
} from '@cairn/transport';
import { CHANNEL } from './sample-channel.ts';
import { publishRejection, type Stage } from './scripted-orderer.ts';

/** The first `certified` blocks are certified. Orderers return the blocks in `served`. */
export interface Script {
  channel: ModelChannel;
  served?: ModelChannel;
  certified: number;
  /** If false, orderers serve blocks and tiles, but no checkpoints. */
  signs?: boolean;
  /** The number of proof requests that reach an orderer that does not have the block yet. */
  behind?: number;
  /** The number of block requests that reach an orderer that does not have the block yet. */
  lags?: number;
  /** Only block requests get replies. */
  hangs?: boolean;
  /** Orderers serve no tiles of block hashes. */
  lacksHashes?: boolean;
  /** Returns the inclusion path to send with a block. By default, orderers send none. */
  pathOf?: (number: number, treeSize: number) => Uint8Array;
  /** The latency of each reply. */
  delayMs?: number;
}

export function serve({ ordererBus, time }: Stage, script: Script): void {
  const respond = (message: BusMessage): void => {
    const wanted = utf8Decode(message.payload)!;
    const { channel, served = channel, certified, signs = true } = script;
    const block = /^\d+$/.test(wanted) ? served.blocks[Number(wanted)] : undefined;
    const tree: Serve = repliesOf(channel, certified);
    const [kind = '', number] = wanted.split(' ');
    if (script.hangs === true && block === undefined) return;
    const { channelId } = channel;
    const reject = (code: ErrorCode) =>
      publishRejection(
        ordererBus,
        message.reply!,
        rejection(code, { channel: CHANNEL, channelId }),
      );
    if (script.lacksHashes && wanted.startsWith('tile/entries')) return reject('BLOCK_NOT_FOUND');
    if (/^\d+$/.test(wanted) && block === undefined) return reject('BLOCK_NOT_FOUND');
    if (kind === 'proof' && (script.behind ?? 0) > 0) {
      script.behind!--;
      return reject('BLOCK_NOT_FOUND');
    }
    if (block !== undefined && (script.lags ?? 0) > 0) {
      script.lags!--;
      return reject('BLOCK_NOT_FOUND');
    }
    const isSigned = signs || wanted.startsWith('tile');
    const isEarly =
      certified === 0 || !isSigned || (kind === 'proof' && Number(number) >= certified);
    const found = isEarly && block === undefined ? null : (block?.bytes ?? tree(wanted));
    if (found === null)
      return reject(kind.startsWith('tile') ? 'BLOCK_NOT_FOUND' : 'NOT_CERTIFIED');
    const bytes = typeof found === 'string' ? utf8(found) : found;
    const treeSize = message.header(headerNames.treeSize);
    const path = treeSize === undefined ? undefined : script.pathOf?.(Number(wanted), +treeSize);
    ordererBus.publish(message.reply!, path ? concatBytes(bytes, path) : bytes, {
      headers: {
        [headerNames.contentType]: 'application/octet-stream',
        ...(path && { [headerNames.pathBytes]: `${path.length}` }),
      },
    });
  };
  ordererBus.subscribe(subjectsOf().fetchFrom(CHANNEL, 'orderer1'), respond);
  ordererBus.subscribe(subjectsOf().fetch(CHANNEL), (message) => {
    const { delayMs = 0 } = script;
    if (delayMs === 0) respond(message);
    else time.after(delayMs, () => respond(message));
  });
}

export async function settled<T>({ time }: Stage, promise: Promise<T>): Promise<T> {
  const guarded = promise.catch((error: unknown) => error as T);
  await time.pass(30_000);
  return guarded;
}

export const codeOf = (value: unknown): unknown =>
  value instanceof CairnError ? value.code : value;
