/** A client of the peer's Gateway service, which makes the same three calls as Fabric's SDKs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BlockSigner } from '@cairn/fabric';
import { Client, credentials } from '@grpc/grpc-js';
import { common, gateway, peer } from '@hyperledger/fabric-protos';
import type { Network } from './network.ts';
import { CHAINCODE } from './peer.ts';
import type { Commit } from './rate.ts';
import { CHANNEL, createHeader, message, signed } from './wire.ts';

const chaincodeId = message({ 2: CHAINCODE });
const extension = message({ 2: chaincodeId });
const invocation = message({
  1: message({ 1: message({ 2: chaincodeId, 3: message({ 1: 'put' }) }) }),
});
const unchanged = (bytes: Buffer): Buffer => bytes;

export class Gateway {
  readonly #client: Client;
  readonly #signer: BlockSigner;

  constructor(network: Network, address: string) {
    const trust = credentials.createSsl(readFileSync(join(network.peer, 'tls/ca.crt')));
    this.#client = new Client(address, trust);
    this.#signer = network.signer;
  }

  /** Endorses and submits one transaction, and waits for its commit. Throws if it is invalid. */
  async commit(): Promise<Commit> {
    const signer = this.#signer;
    const { id, header } = createHeader(signer, common.HeaderType.ENDORSER_TRANSACTION, extension);
    const request = (body: Buffer) => message({ 1: id, 2: CHANNEL, 3: body });
    const proposal = signed(signer, message({ 1: header, 2: invocation }));
    const endorsed = await this.#call('Endorse', request(proposal));
    const prepared = gateway.EndorseResponse.deserializeBinary(endorsed).getPreparedTransaction()!;
    await this.#call('Submit', request(signed(signer, Buffer.from(prepared.getPayload_asU8()))));
    const acceptedAtMs = performance.now();
    const status = gateway.CommitStatusResponse.deserializeBinary(
      await this.#call('CommitStatus', signed(signer, request(signer.creator))),
    );
    if (status.getResult() === peer.TxValidationCode.VALID) {
      return { block: status.getBlockNumber(), acceptedAtMs };
    }
    throw new Error(`The transaction ${id} has the validation code ${status.getResult()}.`);
  }

  close(): void {
    this.#client.close();
  }

  #call(method: string, request: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const path = `/gateway.Gateway/${method}`;
      this.#client.makeUnaryRequest(path, unchanged, unchanged, request, (error, response) =>
        error ? reject(error) : resolve(response!),
      );
    });
  }
}
