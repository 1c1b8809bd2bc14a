/**
 * The image's health check for all commands. It passes if every TCP listener of the container's
 * process responds. A command without listeners is healthy as long as it runs.
 *
 * The ports are read from the kernel, because they may come from a configuration file, an
 * environment variable or a flag.
 *
 * Usage: health.js [PID | URL]
 *
 * PID is the process id, which is 1 in a container. With a URL, such as that of an orderer's
 * /healthz, the check instead passes if the response has status 200.
 */
import { once } from 'node:events';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { connect } from 'node:net';

const TIMEOUT_MS = 2_500;
const LISTENING = '0A';
const target = process.argv[2] ?? '1';

/**
 * Returns the process and its children, because `docker run --init` starts the command as a child.
 */
function processes() {
  const isOurs = (id) => id === target || parentOf(id) === target;
  return readdirSync('/proc').filter((name) => /^\d+$/.test(name) && isOurs(name));
}

function parentOf(id) {
  try {
    // The process name, in parentheses, may contain spaces.
    return readFileSync(`/proc/${id}/stat`, 'utf8').split(') ').at(-1).split(' ')[1];
  } catch {
    return null;
  }
}

/** Returns the inodes of a process's open sockets. */
function socketsOf(id) {
  try {
    const folder = `/proc/${id}/fd`;
    const links = readdirSync(folder).map((name) => linkAt(`${folder}/${name}`));
    return links.flatMap((link) => /^socket:\[(\d+)\]$/.exec(link)?.[1] ?? []);
  } catch {
    return [];
  }
}

function linkAt(path) {
  try {
    return readlinkSync(path);
  } catch {
    return '';
  }
}

/**
 * Converts an address from `/proc/net/tcp`, which consists of little-endian 32-bit words in hex.
 */
function parseAddress(address) {
  const [host, port] = address.split(':');
  const bytes = host.match(/.{8}/g).flatMap((word) => word.match(/../g).reverse());
  const text =
    bytes.length === 4
      ? bytes.map((byte) => Number.parseInt(byte, 16)).join('.')
      : bytes.join('').match(/.{4}/g).join(':');
  const isAny = bytes.every((byte) => byte === '00');
  return { host: isAny ? '127.0.0.1' : text, port: Number.parseInt(port, 16) };
}

function listenersIn(table, sockets) {
  const lines = readFileSync(table, 'utf8').trim().split('\n').slice(1);
  return lines
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[3] === LISTENING && sockets.has(fields[9]))
    .map((fields) => parseAddress(fields[1]));
}

function findListeners() {
  const sockets = new Set(processes().flatMap(socketsOf));
  const tables = ['tcp', 'tcp6'].filter((name) => readdirSync('/proc/net').includes(name));
  return tables.flatMap((name) => listenersIn(`/proc/net/${name}`, sockets));
}

/**
 * Connects, sends nothing, and waits for the process to close the connection in turn. The kernel
 * accepts connections for a frozen process too, but does not close them. Unlike a request, this
 * works for HTTP, HTTPS and gRPC listeners alike.
 */
function probe(address) {
  const socket = connect(address).end().resume();
  return once(socket, 'end', { signal: AbortSignal.timeout(TIMEOUT_MS) });
}

async function requireSuccess(url) {
  // Docker passes its proxy to every container. Only the default agent would use that proxy.
  const request = get(url, { agent: new Agent(), signal: AbortSignal.timeout(TIMEOUT_MS) });
  const [{ statusCode }] = await once(request, 'response');
  if (statusCode !== 200) throw new Error(`${url} returned status ${statusCode}.`);
}

try {
  await (/^\d+$/.test(target) ? Promise.all(findListeners().map(probe)) : requireSuccess(target));
  process.exit(0);
} catch (error) {
  // `docker inspect` shows this output.
  process.stderr.write(`${error.message}\n`);
  process.exit(1);
}
