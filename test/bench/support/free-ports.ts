/** Finds free ports for servers whose peers must know the port before they start. */
import { createServer } from 'node:net';

export async function freePorts(count: number): Promise<number[]> {
  const listeners = await Promise.all(Array.from({ length: count }, listenAnywhere));
  const ports = listeners.map((listener) => (listener.address() as { port: number }).port);
  await Promise.all(listeners.map((each) => new Promise((closed) => each.close(closed))));
  return ports;
}

function listenAnywhere(): Promise<ReturnType<typeof createServer>> {
  const listener = createServer();
  return new Promise((resolve) => listener.listen(0, '127.0.0.1', () => resolve(listener)));
}
