/** A chaincode service that writes one new key for each transaction. */
import { promisify } from 'node:util';
import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { peer } from '@hyperledger/fabric-protos';
import { message } from './wire.ts';

const { Type } = peer.ChaincodeMessage;

type Stream = ServerDuplexStream<peer.ChaincodeMessage, Buffer>;

function serve(stream: Stream, packageId: string): void {
  stream.on('error', () => {}); // The peer is killed at the end of the benchmark.
  stream.write(message({ 1: Type.REGISTER, 3: message({ 2: packageId }) }));
  stream.on('data', (request: peer.ChaincodeMessage) => {
    const id = request.getTxid();
    const reply = (type: number, payload: Buffer) =>
      stream.write(message({ 1: type, 3: payload, 4: id, 7: request.getChannelId() }));
    if (request.getType() === Type.TRANSACTION) reply(Type.PUT_STATE, message({ 1: id, 2: id }));
    if (request.getType() === Type.RESPONSE) reply(Type.COMPLETED, message({ 1: 200 }));
  });
}

export async function startChaincode(port: number, packageId: string): Promise<Server> {
  const server = new Server();
  const connect = { ...peer.ChaincodeService.connect, responseSerialize: (bytes: Buffer) => bytes };
  server.addService({ connect }, { connect: (stream: Stream) => serve(stream, packageId) });
  const bind = promisify(server.bindAsync).bind(server);
  await bind(`127.0.0.1:${port}`, ServerCredentials.createInsecure());
  return server;
}
