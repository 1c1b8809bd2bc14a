/**
 * A `fetch` that reaches a gateway on this machine from any network. The library must not change an
 * application's proxy settings or resolver, so the workarounds apply to single requests. This file
 * also runs in browsers, which need no workaround.
 */

const LOOPBACK_URL = /^http:\/\/(localhost|127(\.\d+){3}|\[::1\])(:\d+)?\//;

export async function fetchWithLoopback(url: string, signal: AbortSignal): Promise<Response> {
  if (globalThis.process?.getBuiltinModule === undefined || !LOOPBACK_URL.test(url)) {
    return await fetch(url, { signal });
  }
  // Without a proxy, the global function is used, because an application's tests may replace it.
  const get = (each: string) =>
    isFetchProxied() ? getDirectly(each, signal) : fetch(each, { signal });
  return await get(url).catch((error: unknown) => {
    // Node.js omits 127.0.0.1 from the addresses of localhost if the network has only IPv6.
    const numeric = url.replace(/^http:\/\/localhost/, 'http://127.0.0.1');
    if (numeric === url) throw error;
    return get(numeric).catch(() => Promise.reject(error));
  });
}

function isFetchProxied(): boolean {
  const { env, execArgv } = process;
  const flags = `${env.NODE_OPTIONS} ${execArgv.join(' ')}`;
  const isEnabled = env.NODE_USE_ENV_PROXY === '1' || flags.includes('--use-env-proxy');
  return isEnabled && Boolean(env.http_proxy || env.HTTP_PROXY);
}

/** Uses a new agent, because only the global agent follows the proxy variables. */
function getDirectly(url: string, signal: AbortSignal): Promise<Response> {
  const { Agent, get } = process.getBuiltinModule('node:http');
  const { buffer } = process.getBuiltinModule('node:stream/consumers');
  return new Promise((resolve, reject) => {
    get(url, { agent: new Agent(), signal }, (reply) => {
      const headers = Object.entries(reply.headers).map(([name, value]): [string, string] => [
        name,
        `${value}`,
      ]);
      const init = { status: reply.statusCode!, headers };
      buffer(reply)
        .then((body) => new Response(body.length === 0 ? null : new Uint8Array(body), init))
        .then(resolve, reject);
    }).on('error', reject);
  });
}
