/** Signs transactions as the channel's writer, or as a client without write permission. */
import {
  encodeKey,
  parseTxId,
  type Signer,
  signTransaction,
  type Transaction,
  toHex,
} from '@cairn/ledger';
import { type Cluster, STRANGER } from '../world/cluster.ts';
import { signerOf } from '../world/crypto.ts';
import type { ClientRequest } from './requests.ts';

export class Signers {
  readonly #cluster: Cluster;
  readonly #channel: string;
  readonly #stranger: Signer;

  constructor(cluster: Cluster, channel: string) {
    this.#cluster = cluster;
    this.#channel = channel;
    this.#stranger = signerOf(cluster.crypto, STRANGER);
  }

  get areNamed(): boolean {
    return this.#cluster.writer !== null;
  }

  /** A malformed request is left unsigned, because its id may be invalid too. */
  transactionOf({
    id,
    payload,
    invalidSigner,
    isInvalid,
  }: Pick<ClientRequest, 'id' | 'payload' | 'invalidSigner' | 'isInvalid'>): Transaction {
    const { writer, crypto, genesis, channels } = this.#cluster;
    const content = { id: parseTxId(id), payload };
    const isUnsigned = invalidSigner === 'none' || (isInvalid && invalidSigner === null);
    if (writer === null || isUnsigned) return content;
    const channelId = genesis[channels.indexOf(this.#channel)]!.hash;
    const signer = invalidSigner === null ? writer : this.#stranger;
    const signed = signTransaction(crypto, signer, channelId, content);
    return invalidSigner === 'forged' ? { ...signed, author: writer.publicKey } : signed;
  }
}

export const headersOf = ({ author, signature }: Transaction): Record<string, string> =>
  author === undefined || signature === undefined
    ? {}
    : { 'Cairn-Author': encodeKey(author), 'Cairn-Signature': toHex(signature) };
