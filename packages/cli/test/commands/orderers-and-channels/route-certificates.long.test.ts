/** The certificates that `cairn organization export` creates with the real `openssl`. */
import { spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { clusterDirectoryAt, readOrganizationFile } from '@cairn/cluster';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { examineOrganizationFiles } from '../../../src/doctor/organization.ts';

const DAY_MS = 86_400_000;
const textOf = (path: string) => readFileSync(path, 'utf8');
const skipDays = (days: number) =>
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() + days * DAY_MS);

async function initOrganization() {
  const root = temporaryFolder();
  const paths = clusterDirectoryAt(join(root, 'acme'));
  const out = join(root, 'acme.yaml');
  const run = async (line: string) => {
    const { exitCode, out, notes } = await cairn(
      [...line.split(' '), '--dir', paths.directory],
      {},
    );
    return { exitCode, text: `${out}\n${notes}` };
  };
  const done = async (line: string) => {
    const { exitCode, text } = await run(line);
    expect(exitCode, text).toBe(0);
    return text;
  };
  await done('init --organization acme --nats-port 0 --http-port 0 --operations-port 0');
  return {
    ...paths,
    tls: dirname(paths.authority),
    run,
    done,
    EXPORT: `organization export --out ${out}`,
    exportedCa: () => readOrganizationFile(out, '').ca,
    certificate: () => new X509Certificate(textOf(paths.natsCertificate)),
    advice: () =>
      examineOrganizationFiles(paths)
        .filter(({ state }) => state !== 'ok')
        .map(({ message, remedy }) => `${message} ${remedy}`)
        .join('\n'),
  };
}

afterEach(() => void vi.restoreAllMocks());

describe.skipIf(spawnSync('openssl', ['version']).status !== 0)('export', () => {
  test('issues one certificate for all hosts, and another only for a new host', async () => {
    const it = await initOrganization();
    await it.done(`${it.EXPORT} --route a.example:1,a.example:2,127.0.0.1:3,[::1]:4`);
    const [first, ca] = [it.certificate(), it.exportedCa()];
    expect(first.subjectAltName).toBe(
      'DNS:a.example, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1',
    );
    expect(first.verify(new X509Certificate(ca).publicKey)).toBe(true);
    for (const key of [it.authorityKey, it.natsKey]) expect(statSync(key).mode & 0o777).toBe(0o600);
    await it.done(it.EXPORT);
    expect(it.certificate().fingerprint).toBe(first.fingerprint);
    await it.done(`${it.EXPORT} --route a.example:1,b.example:1`);
    expect(it.certificate().subjectAltName).toBe('DNS:a.example, DNS:b.example');
    expect([it.exportedCa(), it.advice()]).toEqual([ca, '']);
  });

  test('renews an expiring certificate as doctor advises, but not without the key of the CA', async () => {
    const it = await initOrganization();
    await it.done(`${it.EXPORT} --route localhost:1`);
    const first = it.certificate().fingerprint;
    renameSync(it.authorityKey, `${it.authorityKey}.offline`);
    skipDays(820);
    expect(it.advice()).toMatch(
      /put .*ca\.key back, and run "cairn organization export --out acme/,
    );
    expect(await it.done(it.EXPORT)).toMatch(/it expires on .*Put .*ca\.key back/);
    const moved = await it.run(`${it.EXPORT} --route b.example:1`);
    expect([moved.exitCode, moved.text]).toEqual([
      2,
      expect.stringContaining('not valid for b.ex'),
    ]);
    expect([it.certificate().fingerprint, existsSync(it.authorityKey)]).toEqual([first, false]);
    renameSync(`${it.authorityKey}.offline`, it.authorityKey);
    expect(await it.done(it.EXPORT)).toContain('Issued');
    expect(it.certificate().fingerprint).not.toBe(first);
  });

  test('replaces a missing CA only after confirmation', async () => {
    const it = await initOrganization();
    await it.done(`${it.EXPORT} --route localhost:1`);
    const ca = it.exportedCa();
    skipDays(3_645);
    expect(it.advice()).toContain(
      `To replace the CA, rename ${it.tls}, run "cairn organization export`,
    );
    vi.restoreAllMocks();
    renameSync(it.tls, `${it.tls}.old`);
    expect((await it.run(it.EXPORT)).text).toMatch(/disconnected.*--yes/s);
    expect(existsSync(it.tls)).toBe(false);
    await it.done(`${it.EXPORT} --yes`);
    expect(it.exportedCa()).not.toBe(ca);
    expect([textOf(it.natsRouteAuthorities), it.advice()]).toEqual([it.exportedCa(), '']);
  });

  test("keeps the operator's certificate and CA, and uses that CA once the certificate is deleted", async () => {
    const it = await initOrganization();
    mkdirSync(it.tls);
    makeAuthority(it.tls).certify('nats', 'DNS:localhost', 5);
    const read = () => [it.authority, it.authorityKey, it.natsCertificate, it.natsKey].map(textOf);
    const before = read();
    await it.done(`${it.EXPORT} --route localhost:1`);
    expect((await it.run(`${it.EXPORT} --route b.example:1`)).exitCode).toBe(2);
    renameSync(it.authority, `${it.authority}.old`);
    expect((await it.run(`${it.EXPORT} --yes`)).text).toContain('no PEM certificate');
    renameSync(`${it.authority}.old`, it.authority);
    expect(read()).toEqual(before);
    expect(it.advice()).toContain(`delete ${it.natsCertificate} and ${it.natsKey}, then run`);
    for (const path of [it.natsCertificate, it.natsKey]) rmSync(path);
    await it.done(it.EXPORT);
    expect([it.exportedCa(), it.advice()]).toEqual([before[0], '']);
  });

  test.each(['before', 'after'])(
    'shares its CA with init --machines that runs %s it',
    async (order) => {
      const it = await initOrganization();
      const steps = ['init --machines a.invalid', `${it.EXPORT} --route a.invalid:6222`];
      for (const step of order === 'before' ? steps : steps.reverse()) await it.done(step);
      expect(it.exportedCa()).toBe(textOf(it.authority));
      // The machines get their certificates from `cairn deploy`.
      rmSync(it.authorityKey);
      skipDays(900);
      expect(await it.done(`${it.EXPORT} --route b.invalid:6222`)).toContain('"cairn deploy');
      expect(it.advice()).toBe('');
    },
  );
});
