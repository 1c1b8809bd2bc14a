/** Raw HTTP, for requests that no client library would send. */
import { connect } from 'node:net';

/**
 * Returns everything that the server sends until it closes the connection. The request should ask
 * the server to close it.
 */
export function exchange(port: number, request: string | Uint8Array): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1');
    let text = '';
    socket.setEncoding('latin1');
    socket.on('data', (chunk) => {
      text += chunk;
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(text));
    socket.write(request);
  });
}

export interface RawResponse {
  readonly status: number;
  readonly body: string;
}

/** `lines` are the request line and the headers. The connection is closed after the response. */
export async function request(
  port: number,
  lines: readonly string[],
  body = '',
): Promise<RawResponse> {
  const text = [...lines, 'Connection: close', '', body].join('\r\n');
  const response = await exchange(port, text);
  const [head = '', ...rest] = response.split('\r\n\r\n');
  return { status: Number(head.split(' ')[1]), body: rest.join('\r\n\r\n') };
}
