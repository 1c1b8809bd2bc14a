import { expect, test } from 'vitest';
import { credentialsOf } from '../../src/nats/connect.ts';

test.each([
  ['50%', '50%'],
  ['a%40b', 'a@b'],
  ['a:b:c', 'a:b:c'],
])('the password %j in an address means %j', (written, password) => {
  const servers = [`nats://me:${written}@localhost:1`];
  expect(credentialsOf({ servers, credentials: { kind: 'none' }, name: 'x' })).toEqual({
    kind: 'password',
    user: 'me',
    password,
  });
});
