/**
 * The allowlist of host names for the HTTP listeners. In a DNS rebinding attack, a web page makes
 * its own name resolve to this listener, and only the Host header reveals it. IP addresses are
 * always allowed, because such a page always sends its host name.
 */
import { isIP } from 'node:net';

/**
 * Allows host name, address and port characters, but none that a URL parser would strip or decode.
 */
const hostPattern = /^[A-Za-z0-9._:[\]-]{1,300}$/;

/** The format of an entry in the `hosts` setting. A leading `*.` matches subdomains. */
export const hostNamePattern =
  /^(\*\.)?[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*$/;

/**
 * Normalizes a Host header as browsers do: lowercase, IPv6 in brackets, no port and no trailing
 * dot. Returns null if the header is invalid.
 */
export function hostNameOf(header: string): string | null {
  if (!hostPattern.test(header)) return null;
  const url = `http://${header}/`;
  if (!URL.canParse(url)) return null;
  const name = new URL(url).hostname.replace(/\.$/, '');
  return name === '' || name.endsWith('.') ? null : name;
}

/** Returns true if only this machine can reach a listener on `host`. */
export const isLoopback = (host: string): boolean => /^(127\.[\d.]+|::1|localhost)$/.test(host);

export class AllowedHosts {
  readonly #names: ReadonlySet<string>;
  /** The suffixes of the wildcard entries, including the leading dot. */
  readonly #suffixes: readonly string[];

  constructor(listed: readonly string[]) {
    const names = ['localhost', ...listed].map((name) => name.toLowerCase());
    this.#names = new Set(names);
    this.#suffixes = names.filter((name) => name.startsWith('*.')).map((name) => name.slice(1));
  }

  /** Checks the value of a Host header, with or without a port. */
  has(header: string): boolean {
    const name = hostNameOf(header);
    if (name === null) return false;
    if (name.startsWith('[') || isIP(name) !== 0 || this.#names.has(name)) return true;
    return this.#suffixes.some((suffix) => name.endsWith(suffix) && name !== suffix);
  }
}
