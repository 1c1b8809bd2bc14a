/**
 * How clients sign: as the writer of the channel, or as those who may not write to it.
 */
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

  /** The id of an illegal wish may break its rules too: then nobody signs it. */
  transactionOf({
    id,
    payload,
    falseAuthor,
    isIllegal,
  }: Pick<ClientRequest, 'id' | 'payload' | 'falseAuthor' | 'isIllegal'>): Transaction {
    const { writer, crypto, genesis, channels } = this.#cluster;
    const content = { id: parseTxId(id), payload };
    const isUnsigned = falseAuthor === 'none' || (isIllegal && falseAuthor === null);
    if (writer === null || isUnsigned) return content;
    const channelId = genesis[channels.indexOf(this.#channel)]!.hash;
    const signer = falseAuthor === null ? writer : this.#stranger;
    const signed = signTransaction(crypto, signer, channelId, content);
    return falseAuthor === 'forged' ? { ...signed, author: writer.publicKey } : signed;
  }
}

export const headersOf = ({ author, signature }: Transaction): Record<string, string> =>
  author === undefined || signature === undefined
    ? {}
    : { 'Cairn-Author': encodeKey(author), 'Cairn-Signature': toHex(signature) };
