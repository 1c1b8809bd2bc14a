/**
 * Makes the addresses of this machine work on any network. Two defaults of Node.js prevent that:
 *
 * - With NODE_USE_ENV_PROXY=1, it sends loopback requests to the proxy, which cannot deliver them.
 * - It resolves names with `ADDRCONFIG`, which ignores the loopback interface. If the network has
 *   only IPv6, `localhost` then lacks 127.0.0.1, where local servers listen.
 */
import dns from 'node:dns';

/** `fetch` matches an IPv6 address only with brackets, and other clients only without them. */
const LOOPBACK_HOSTS = ['127.0.0.1', 'localhost', '::1', '[::1]'];

/**
 * Changes global settings, so call it at the start of each of Cairn's programs, and never from the
 * client library. It also covers the connections of dependencies, such as `fetch` and `pg`.
 */
export function makeLoopbackReachable(): void {
  bypassProxyForLoopback(process.env);
  dns.lookup = new Proxy(dns.lookup, {
    apply(lookup, self, parameters) {
      const [host, options, done] = parameters;
      // A caller that takes only the first address could get one that has no listener.
      if (options?.all !== true) return Reflect.apply(lookup, self, parameters);
      const hints = lookupHintsFor(host, options.hints ?? 0);
      return Reflect.apply(lookup, self, [host, { ...options, hints }, done]);
    },
  });
}

/** Other names keep `ADDRCONFIG`, because some name servers never answer an unneeded IPv6 query. */
export const lookupHintsFor = (host: string, usual: number = dns.ADDRCONFIG): number =>
  /(^|\.)localhost\.?$/i.test(host) ? usual & ~dns.ADDRCONFIG : usual;

/** Excludes loopback addresses from proxying, for this process and its children. */
export function bypassProxyForLoopback(environment: NodeJS.ProcessEnv): void {
  const isProxied = Object.keys(environment).some((name) => /^https?_proxy$/i.test(name));
  // Only one of the two variables is read, and the lowercase one takes precedence.
  const named = environment.no_proxy ?? environment.NO_PROXY ?? '';
  // The wildcard excludes every host, but only if it is the entire value.
  if (!isProxied || named === '*') return;
  const hosts = [...named.split(/[\s,]+/).filter((host) => host !== ''), ...LOOPBACK_HOSTS];
  const text = [...new Set(hosts)].join(',');
  environment.no_proxy = text;
  environment.NO_PROXY = text;
}
