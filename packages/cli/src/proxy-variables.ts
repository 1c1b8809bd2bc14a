/**
 * Adjusts the proxy environment variables. With NODE_USE_ENV_PROXY=1, Node.js 24 sends every
 * request through the proxy, including loopback requests, which the proxy cannot deliver.
 */

const loopbackHosts = ['127.0.0.1', 'localhost', '::1'];

/** Excludes loopback addresses from proxying, for this process and its children. */
export function bypassProxyForLoopback(environment: NodeJS.ProcessEnv): void {
  const isProxied = Object.keys(environment).some((name) => /^https?_proxy$/i.test(name));
  if (!isProxied) return;
  // Only one of the two variables is read, and the lowercase one takes precedence.
  const named = environment.no_proxy ?? environment.NO_PROXY ?? '';
  const hosts = [...named.split(/[\s,]+/).filter((host) => host !== ''), ...loopbackHosts];
  const text = [...new Set(hosts)].join(',');
  environment.no_proxy = text;
  environment.NO_PROXY = text;
}
