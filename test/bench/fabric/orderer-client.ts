/** Sends envelopes to an ordering service and reads its blocks, without a peer. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { BlockSigner } from '@cairn/fabric';
import { credentials } from '@grpc/grpc-js';
import { common, orderer } from '@hyperledger/fabric-protos';
import type { Network, Service } from './network.ts';
import { createHeader, message, signed } from './wire.ts';

export type Client = orderer.AtomicBroadcastClient;

export function connect(network: Network, { ports }: Service): Client[] {
  const trust = credentials.createSsl(readFileSync(network.tlsAuthority));
  const options = { 'grpc.max_reconnect_backoff_ms': 1_000 };
  return ports.map(
    (port) => new orderer.AtomicBroadcastClient(`localhost:${port}`, trust, options),
  );
}

export function envelopeOf(signer: BlockSigner, type: number, data: Buffer): common.Envelope {
  const payload = message({ 1: createHeader(signer, type).header, 2: data });
  return common.Envelope.deserializeBinary(signed(signer, payload));
}

/** Streams blocks, starting with the newest. */
export function follow(client: Client, signer: BlockSigner) {
  const newest = message({ 1: message({}) });
  const never = message({ 3: message({ 1: Number.MAX_SAFE_INTEGER }) });
  const stream = client.deliver().on('error', () => {});
  const request = message({ 1: newest, 2: never });
  stream.write(envelopeOf(signer, common.HeaderType.DELIVER_SEEK_INFO, request));
  return stream;
}

export async function isServing(client: Client, signer: BlockSigner): Promise<boolean> {
  const stream = follow(client, signer);
  const [first] = await once(stream, 'data').catch(() => []);
  stream.cancel();
  return first?.hasBlock() === true;
}
