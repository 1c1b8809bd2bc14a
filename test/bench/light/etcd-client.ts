/**
 * A minimal etcd client that uses gRPC over one HTTP/2 connection. One message with two fields
 * needs no gRPC library, and etcd's JSON gateway would add work for the server.
 */
import { type ClientHttp2Session, connect } from 'node:http2';
import { connect as connectTcp } from 'node:net';

const VARINT_BITS = 7;
const LENGTH_DELIMITED = 2;
const GRPC_PREFIX_BYTES = 5;

export class EtcdClient {
  readonly #session: ClientHttp2Session;

  constructor(url: string) {
    const { hostname: host, port } = new URL(url);
    const createConnection = () => connectTcp({ host, port: Number(port), noDelay: true });
    this.#session = connect(url, { createConnection });
  }

  /** Resolves when a majority has synced the write. */
  put(key: string, value: Uint8Array): Promise<void> {
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': '/etcdserverpb.KV/Put',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    stream.end(framed(Buffer.concat([field(1, Buffer.from(key)), field(2, value)])));
    stream.resume();
    return new Promise((resolve, reject) => {
      stream.once('error', reject);
      stream.once('trailers', ({ 'grpc-status': status, 'grpc-message': message }) => {
        if (status === '0') resolve();
        else reject(new Error(`etcd refused a write: ${message ?? status}`));
      });
    });
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#session.close(resolve));
  }
}

/** Adds the gRPC prefix: an "uncompressed" flag and the length. */
function framed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(GRPC_PREFIX_BYTES);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function field(number: number, bytes: Uint8Array): Buffer {
  const head = [(number << 3) | LENGTH_DELIMITED];
  let length = bytes.length;
  for (; length >= 1 << VARINT_BITS; length >>= VARINT_BITS) head.push((length & 0x7f) | 0x80);
  return Buffer.concat([Buffer.from([...head, length]), bytes]);
}
