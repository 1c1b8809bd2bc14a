/** An operator who signs administrative requests to the orderers of an in-memory cluster. */
import { encodeKey, type Signer, toHex, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { headerNames, signOperatorRequest } from '@cairn/transport';
import { type MemoryCluster, subjects } from './memory-cluster.ts';

export const owner = nodeCrypto.createSigner(new Uint8Array(32).fill(201));
export const otherParty = nodeCrypto.createSigner(new Uint8Array(32).fill(202));

export interface AdminRequest {
  readonly orderer: string;
  readonly verb: string;
  readonly body: object;
}

/** Takes effect when the orderers next start. */
export function setOperators(cluster: MemoryCluster): void {
  for (const { name } of cluster.nodes) cluster.operators.set(name, [encodeKey(owner.publicKey)]);
}

export const send = (
  cluster: MemoryCluster,
  { orderer, verb, body }: AdminRequest,
  headers: Record<string, string> = {},
) => cluster.call(subjects.admin(orderer, verb), JSON.stringify(body), headers);

export const challengeOf = (cluster: MemoryCluster, orderer: string): string =>
  send(cluster, { orderer, verb: 'leave', body: {} }).message?.header(headerNames.challenge) ?? '';

/** Returns the headers that authorize the request. */
export function sign(
  cluster: MemoryCluster,
  { orderer, verb, body }: AdminRequest,
  signer: Signer = owner,
  challenge = challengeOf(cluster, orderer),
) {
  const nonce = toHex(cluster.world.random.bytes(16));
  const [subject, payload] = [subjects.admin(orderer, verb), utf8(JSON.stringify(body))];
  return signOperatorRequest(signer, { challenge, nonce, subject, payload });
}

export const sendSigned = (cluster: MemoryCluster, request: AdminRequest) =>
  send(cluster, request, sign(cluster, request));
