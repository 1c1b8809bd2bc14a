/** Validates the options of `connect`. Error messages never include secrets. */
import { type Check, type Checks, createMethodCheck, duration, text } from '../checks.ts';
import type { ConnectOptions } from '../options.ts';
import { loginInText } from './login.ts';

const servers: Check = (value) => {
  const all = Array.isArray(value) ? value : [value];
  const isAddress = (each: unknown) => typeof each === 'string' && /^\s*[^\s,]+\s*$/.test(each);
  return all.length > 0 && all.every(isAddress)
    ? null
    : 'an address such as nats://127.0.0.1:4222, or a list of them';
};

const path: Check = (value) => {
  if (typeof value !== 'string' || value === '') {
    return 'the path of a seed file or .creds file, { nkeySeed } or { credsFile }';
  }
  // Catch a seed that was passed as a path, before a "file not found" error could print it.
  if (/^SU[A-Z2-7]{20}/.test(value.trim())) return '{ nkeySeed } for a seed itself, or its path';
  return value.includes('\n') ? '{ credsFile } for the text of a file, or its path' : null;
};

const credentials: Check = (value) => {
  if (value === null || typeof value !== 'object') return path(value);
  const { nkeySeed, credsFile } = value as Record<string, unknown>;
  if (nkeySeed && credsFile) return 'either { nkeySeed } or { credsFile }, not both';
  if (typeof nkeySeed === 'string') {
    return loginInText(nkeySeed)?.kind === 'nkeySeed'
      ? null
      : 'a path, or { nkeySeed } with the seed of a NATS user (SU...) itself';
  }
  if (typeof credsFile === 'string') {
    return loginInText(credsFile)?.kind === 'credsFile'
      ? null
      : 'a path, or { credsFile } with the text of a .creds file';
  }
  return path(null);
};

const tlsFiles: Check = (value) => {
  const known = ['caFile', 'certFile', 'keyFile'];
  const entries = value === null || typeof value !== 'object' ? null : Object.entries(value);
  const isFine = entries?.every(([name, path]) =>
    name === 'handshakeFirst'
      ? ['boolean', 'undefined'].includes(typeof path)
      : known.includes(name) && typeof path === 'string',
  );
  return isFine ? null : `an object with paths of PEM files: ${known.join(', ')}`;
};

export const connectChecks: Checks<ConnectOptions> = {
  servers,
  credentials,
  context: text,
  user: text,
  inboxPrefix: text,
  prefix: text,
  name: text,
  crypto: createMethodCheck('sha256', 'an implementation of Crypto'),
  tls: tlsFiles,
  connectTimeoutMs: duration,
};
