/**
 * The Fabric adapter. It maps each Fabric channel that it has joined to the Cairn channel of the
 * same name.
 */

import { createPrivateKey, randomBytes } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Client } from '@cairn/client';
import { readInput } from '@cairn/platform';
import { makeDirectory, removeFile, writeFile } from '@cairn/platform/files';
import { nullOnCairnError } from '@cairn/toolkit';
import { type BlockSigner, hashOf } from '../blocks.ts';
import { serializedIdentity } from '../configuration/values.ts';
import { configurationIn, readStartRecord } from '../derivation.ts';
import { InvalidConfiguration, Rejected, require, withErrorContext } from '../errors.ts';
import { block } from '../messages.ts';
import { curveOrderOf } from '../x509/ecdsa.ts';
import { isEd25519, sign } from '../x509/signatures.ts';
import { BlockStore } from './block-store.ts';
import { type CopyOptions, copyBlocks } from './copy.ts';
import { FollowedChannel } from './followed-channel.ts';
import { requireBlockSigner } from './identity.ts';
import type { Log } from './log.ts';

/** The client of the Cairn cluster. */
export type Cairn = Pick<Client, 'info' | 'channel'>;

export interface AdapterOptions {
  readonly directory: string;
  readonly cairn: Cairn;
  readonly signer: BlockSigner;
  /** The public key with which the `cairn` client signs transactions, if signing is enabled. */
  readonly authorKey?: string | undefined;
  /** Returns the logger for a channel, or for the process if `channel` is null. */
  logOf(channel: string | null): Log;
}

/** Creates a signer for a member of an orderer organization from a PEM certificate and key. */
export function createSigner(mspId: string, certificate: Buffer, key: Buffer): BlockSigner {
  const privateKey = createPrivateKey(key);
  const hasCurve = isEd25519(privateKey) || curveOrderOf(privateKey) !== undefined;
  require(hasCurve, 'The orderer key must be a P-256, P-384 or Ed25519 key.');
  return {
    creator: serializedIdentity.write({ mspId, certificate }),
    nonce: () => randomBytes(24),
    sign: (data) => sign(data, privateKey),
  };
}

/**
 * The marker file contains the id of the Cairn channel. A directory without a marker file holds
 * only copied blocks.
 */
const MARKER_FILE = 'cairn-channel';

export class ChannelExists extends Rejected {
  override name = 'ChannelExists';

  constructor(channelId: string) {
    super(`This adapter has already joined ${channelId}.`);
  }
}

export class Adapter {
  readonly channels = new Map<string, FollowedChannel>();
  /** The channels that this process could not resume, each with the reason. */
  readonly lost = new Map<string, string>();
  readonly #options: AdapterOptions;

  constructor(options: AdapterOptions) {
    this.#options = options;
    makeDirectory(options.directory);
  }

  /**
   * Resumes the channels that the adapter joined earlier. Only one process may open a directory.
   */
  open(): void {
    for (const name of readdirSync(this.#options.directory)) {
      if (!existsSync(this.#markerPath(name))) continue;
      const store = this.#storeOf(name);
      const channelId = `${readInput(this.#markerPath(name))}`;
      const hasBase = store.height >= store.baseHeight;
      if (hasBase && /^[0-9a-f]{64}$/.test(channelId)) {
        this.#follow(name, channelId, store);
        continue;
      }
      store.close();
      const reason = hasBase
        ? `${this.#markerPath(name)} is damaged.`
        : store.describeLoss(store.height);
      // Remove the marker file, so that the operator can copy and join the channel again.
      removeFile(this.#markerPath(name));
      this.lost.set(name, reason);
      this.#options.logOf(name).error({ reason }, 'Cannot resume: join the channel again');
    }
  }

  /** Joins the channel that a config block describes. All earlier blocks must already be stored. */
  async join(bytes: Buffer): Promise<string> {
    const { header, data } = withErrorContext('The file is not a Fabric block', () =>
      block.read(bytes),
    );
    const [configuration, ...others] = data?.items ?? [];
    const isAlone = header !== undefined && configuration !== undefined && others.length === 0;
    require(isAlone, 'The block is not a config block.');
    const read = configurationIn(configuration);
    const { channelId: name } = read;
    // Check before contacting Cairn, so that a restart with the same options needs no orderer.
    if (this.channels.has(name)) throw new ChannelExists(name);
    requireBlockSigner(read, this.#options.signer);
    const { channelId } = await this.#options.cairn.info(name);
    if (this.channels.has(name)) throw new ChannelExists(name);
    const store = this.#storeOf(name);
    const number = Number(header.number);
    if (number === 0 && store.height === 0 && store.baseHeight === 1) {
      store.append({ bytes, lastConfig: 0, position: null });
    }
    if (store.baseHeight > Math.max(1, store.height)) {
      store.close();
      throw new InvalidConfiguration(store.describeLoss(store.height));
    }
    const own = number < store.height ? block.read(store.read(number).bytes) : null;
    // The header's hash also covers all earlier blocks, which may have been copied.
    const isSameHeader = own?.header !== undefined && hashOf(own.header).equals(hashOf(header));
    if (!isSameHeader || own.data?.items[0]?.equals(configuration) !== true) {
      store.close();
      throw new InvalidConfiguration(
        `The adapter does not have the blocks up to ${number}. Join with the config block that the channel's first adapter joined with. If that is not block 0, copy the earlier blocks first with "cairn fabric copy".`,
      );
    }
    store.sync();
    writeFile(this.#markerPath(name), channelId);
    this.#follow(name, channelId, store);
    return name;
  }

  /** Copies the channel's pre-migration blocks with `copyBlocks`, and returns the new height. */
  async copy(name: string, from: Pick<CopyOptions, 'source' | 'tls' | 'signal'>): Promise<number> {
    if (existsSync(this.#markerPath(name))) throw new ChannelExists(name);
    const { cairn, signer } = this.#options;
    // If the Cairn channel already has a start record, which marks where the Fabric chain migrated,
    // copy only the blocks before that point. Later blocks are derived from Cairn.
    const orders = cairn.channel(name);
    const height = (await orders.height().catch(nullOnCairnError('CHANNEL_NOT_FOUND'))) ?? 0;
    // The start record is the first transaction, but config blocks can precede it.
    let payload: Uint8Array | undefined;
    for (let number = 1; number < height && payload === undefined; number++) {
      const { kind, transactions } = await orders.block(number);
      if (kind !== 'config') payload = transactions[0]?.payload;
    }
    const end = payload === undefined ? null : readStartRecord(Buffer.from(payload)).next;
    const store = this.#storeOf(name);
    try {
      return await copyBlocks({ ...from, signer, channelId: name, store, end });
    } finally {
      store.close();
    }
  }

  /** Leaves a channel and deletes its blocks. Returns false if the adapter has not joined it. */
  remove(name: string): boolean {
    const channel = this.channels.get(name);
    if (channel === undefined) return false;
    channel.close();
    this.channels.delete(name);
    const directory = join(this.#options.directory, name);
    // Delete the marker file first, so that an interrupted removal is not mistaken for damage.
    for (const file of [MARKER_FILE, ...readdirSync(directory)]) removeFile(join(directory, file));
    removeFile(directory);
    return true;
  }

  close(): void {
    for (const channel of this.channels.values()) channel.close();
  }

  #markerPath(name: string): string {
    return join(this.#options.directory, name, MARKER_FILE);
  }

  #storeOf(name: string): BlockStore {
    return new BlockStore(join(this.#options.directory, name));
  }

  #follow(name: string, channelId: string, store: BlockStore): void {
    const { cairn, signer, authorKey, logOf } = this.#options;
    const orders = cairn.channel(name, { channelId });
    const ledger = channelId.slice(0, 16);
    const options = { channelId: name, ledger, store, orders, signer, authorKey };
    this.lost.delete(name);
    this.channels.set(name, new FollowedChannel({ ...options, log: logOf(name) }));
  }
}
