import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { recordBackup } from '@cairn/store';
import { temporaryFolder } from '@cairn/test/support/folder';
import type { NatsCredentials } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { createHostReadings } from '../../../src/monitoring/metrics/host-readings.ts';

/** Writes a `.creds` file with these claims, in the format of the NATS tools. */
function credsFile(claims: object): string {
  const token = [{ typ: 'JWT', alg: 'ed25519-nkey' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return [
    ...['-----BEGIN NATS USER JWT-----', `${token}.c2lnbmF0dXJl`, '------END NATS USER JWT------'],
    ...['', '-----BEGIN USER NKEY SEED-----', 'SUA...', '------END USER NKEY SEED------', ''],
  ].join('\n');
}

const nats = { servers: [] };
const expiryOf = (credentials: NatsCredentials): number =>
  createHostReadings(tmpdir(), credentials, nats).credentialsExpireSeconds;

describe('the environment metrics', () => {
  test('report that credentials expire at the time in their token', () => {
    const file = credsFile({ exp: 1_900_000_000, name: 'orderer1' });
    expect(expiryOf({ kind: 'credsFile', credsFile: file })).toBe(1_900_000_000);
  });

  test('report no expiry for an undated token, a key, a missing login or a damaged file', () => {
    const never = Number.POSITIVE_INFINITY;
    expect(expiryOf({ kind: 'credsFile', credsFile: credsFile({ name: 'orderer1' }) })).toBe(never);
    expect(expiryOf({ kind: 'nkeySeed', nkeySeed: 'SUA...' })).toBe(never);
    expect(expiryOf({ kind: 'none' })).toBe(never);
    expect(expiryOf({ kind: 'credsFile', credsFile: 'no such thing' })).toBe(never);
  });

  test('report the recorded time of the last backup, unless the record is damaged', () => {
    const directory = temporaryFolder();
    const { lastBackupMs } = createHostReadings(directory, { kind: 'none' }, nats);
    expect(lastBackupMs?.()).toBeNull();
    recordBackup(directory, 1_900_000_000_000);
    expect(lastBackupMs?.()).toBe(1_900_000_000_000);
    writeFileSync(join(directory, 'last-backup'), '2030');
    expect(lastBackupMs?.()).toBeNull();
  });

  test("report the free bytes of the directory's file system", () => {
    const { diskFreeBytes } = createHostReadings(tmpdir(), { kind: 'none' }, nats);
    expect(diskFreeBytes()).toBeGreaterThan(0);
    expect(() =>
      createHostReadings('/no/such/directory', { kind: 'none' }, nats).diskFreeBytes(),
    ).toThrow('ENOENT');
  });
});
