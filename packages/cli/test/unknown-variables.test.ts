import { cairn } from '@cairn/test/support/session';
import { expect, test } from 'vitest';

const warningsFor = async (...names: string[]) =>
  (await cairn(['explain', 'NO_LEADER'], Object.fromEntries(names.map((name) => [name, '1']))))
    .notes;

test.each([
  ['CAIRN_HTTP_TLS_CERTFILE', 'Did you mean CAIRN_HTTP_TLS_CERT_FILE?'],
  ['CAIRN_HTTPS_KEY_FILE', 'Did you mean CAIRN_HTTP_TLS_KEY_FILE?'],
  ['CAIRN_HTTP_USER_FILE', 'Did you mean CAIRN_HTTP_USERS_FILE?'],
  ['CAIRN_SSL_ENABLED_FOR_EVERYONE', 'Check its spelling.'],
])('%s causes a warning', async (name, advice) => {
  expect(await warningsFor(name)).toContain(`${name} is unknown and has no effect. ${advice}`);
});

test('the variables of other commands, of Kubernetes and of scripts cause no warning', async () => {
  const own = ['CAIRN_HTTP_TLS_CERT_FILE', 'CAIRN_HTTP_BODY_TIMEOUT_MS', 'CAIRN_NATS_TLS_CA_FILE'];
  const foreign = ['CAIRN_HTTPS_SERVICE_HOST', 'CAIRN_HTTPS_PORT_443_TCP', 'CAIRN_TOKEN'];
  expect(await warningsFor(...own, ...foreign)).toBe('');
});
