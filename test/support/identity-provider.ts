/**
 * A real OIDC provider, `oidc-provider`, which issues JWT access tokens over HTTPS.
 * docs/reference/deployment.md links to its settings as an example.
 */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import type { CertificateFiles } from './authority.ts';
import { listenOnLoopback } from './listen.ts';

/** The package has no type declarations. */
type ProviderModule = {
  readonly default: new (issuer: string, settings: object) => { callback(): RequestListener };
};

export const CLIENT_SECRET = 'a-secret-for-tests';

/**
 * `lifetimes` has the token lifetime of each client, in seconds. A client gets the audience that it
 * requests as `resource`, and a `roles` claim with its own name.
 */
export async function startIdentityProvider(
  { certFile, keyFile }: CertificateFiles,
  lifetimes: Readonly<Record<string, number>>,
) {
  const { default: Provider }: ProviderModule = await import('oidc-provider' as string);
  let handle: RequestListener;
  let keyFetches = 0;
  const server = createServer(
    { cert: readFileSync(certFile), key: readFileSync(keyFile) },
    (request, response) => {
      if (request.url === '/jwks') keyFetches += 1;
      handle(request, response);
    },
  );
  // Generating a key can block this process beyond the idle timeout, which would then close a
  // connection that already carries the next request.
  server.keepAliveTimeout = 0;
  const issuer = `https://127.0.0.1:${await listenOnLoopback(server)}`;
  const keys: object[] = [];
  /** Signs with a new key from now on, and keeps publishing the earlier keys. */
  const rotateKey = (): void => {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    keys.unshift({ ...privateKey.export({ format: 'jwk' }), kid: randomUUID() });
    handle = new Provider(issuer, {
      jwks: { keys },
      clients: Object.keys(lifetimes).map((name) => ({
        client_id: name,
        client_secret: CLIENT_SECRET,
        grant_types: ['client_credentials'],
        response_types: [],
      })),
      features: {
        devInteractions: { enabled: false },
        clientCredentials: { enabled: true },
        resourceIndicators: {
          getResourceServerInfo: () => ({ scope: '', accessTokenFormat: 'jwt' }),
        },
      },
      extraTokenClaims: (_: unknown, token: { clientId: string }) => ({ roles: [token.clientId] }),
      ttl: {
        ClientCredentials: (_: unknown, token: { clientId: string }) => lifetimes[token.clientId],
      },
    }).callback();
  };
  rotateKey();
  return {
    issuer,
    rotateKey,
    keyFetches: () => keyFetches,
    close: () => server.close().closeAllConnections(),
  };
}
