/**
 * The image's health check for all commands. It passes if every HTTP listener of the container's
 * process responds. A command without listeners is healthy as long as it runs.
 *
 * The ports are read from the kernel, because they may come from a configuration file, an
 * environment variable or a flag. The optional argument is the process id, which is 1 in a
 * container.
 */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { Agent, get } from 'node:http';

const TIMEOUT_MS = 2_500;
const LISTENING = '0A';
const root = process.argv[2] ?? '1';

/**
 * Returns the process and its children, because `docker run --init` starts the command as a child.
 */
function processes() {
  const isOurs = (id) => id === root || parentOf(id) === root;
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
function urlOf(address) {
  const [host, port] = address.split(':');
  const bytes = host.match(/.{8}/g).flatMap((word) => word.match(/../g).reverse());
  const text =
    bytes.length === 4
      ? bytes.map((byte) => Number.parseInt(byte, 16)).join('.')
      : `[${bytes.join('').match(/.{4}/g).join(':')}]`;
  const isAny = bytes.every((byte) => byte === '00');
  return `http://${isAny ? '127.0.0.1' : text}:${Number.parseInt(port, 16)}/livez`;
}

function listenersIn(table, sockets) {
  const lines = readFileSync(table, 'utf8').trim().split('\n').slice(1);
  return lines
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[3] === LISTENING && sockets.has(fields[9]))
    .map((fields) => urlOf(fields[1]));
}

const sockets = new Set(processes().flatMap(socketsOf));
const tables = ['tcp', 'tcp6'].filter((name) => readdirSync('/proc/net').includes(name));
const urls = tables.flatMap((name) => listenersIn(`/proc/net/${name}`, sockets));

/** Any response proves that the process is responsive, even one that demands a token. */
function ask(url) {
  return new Promise((resolve, reject) => {
    // Use a separate agent, because the global one may honor the proxy environment variables.
    const options = { agent: new Agent(), signal: AbortSignal.timeout(TIMEOUT_MS) };
    get(url, options, resolve).once('error', reject);
  });
}

try {
  await Promise.all(urls.map(ask));
  process.exit(0);
} catch {
  process.exit(1);
}
