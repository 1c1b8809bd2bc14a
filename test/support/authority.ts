/**
 * A certificate authority for tests. The commands also work with LibreSSL, which is the `openssl` of
 * macOS and has no `req -CA`.
 */
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

export interface Authority {
  readonly caFile: string;
  readonly caKeyFile: string;
  /** `names` lists the subject alternative names, such as `DNS:localhost,IP:127.0.0.1`. */
  certify(name: string, names: string, days?: number): CertificateFiles;
}

const openssl = (words: readonly string[], input: Buffer | string = ''): Buffer =>
  execFileSync('openssl', words, { input, stdio: 'pipe' });

/** Creates a key and its certificate, which is self-signed if there is no `issuer`. */
function issue(
  directory: string,
  name: string,
  extensions: readonly string[],
  { issuer, days = 3650 }: { issuer?: CertificateFiles; days?: number | undefined } = {},
): CertificateFiles {
  const [certFile, keyFile] = [join(directory, `${name}.pem`), join(directory, `${name}.key`)];
  const extensionFile = join(directory, `${name}.ext`);
  writeFileSync(extensionFile, ['subjectKeyIdentifier=hash', ...extensions, ''].join('\n'));
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(keyFile, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  const request = openssl(['req', '-new', '-key', keyFile, '-subj', `/CN=${name}`]);
  const signer = issuer
    ? ['-CA', issuer.certFile, '-CAkey', issuer.keyFile]
    : ['-signkey', keyFile];
  const serial = `0x${randomBytes(8).toString('hex')}`;
  const fields = ['-days', `${days}`, '-set_serial', serial, '-extfile', extensionFile];
  openssl(['x509', '-req', '-sha256', ...signer, ...fields, '-out', certFile], request);
  return { certFile, keyFile };
}

/** With a `parent`, the result is an intermediate authority. */
export function makeAuthority(directory: string, name = 'ca', parent?: Authority): Authority {
  const signer = parent && { issuer: { certFile: parent.caFile, keyFile: parent.caKeyFile } };
  const issuer = issue(directory, name, ['basicConstraints=critical,CA:TRUE'], signer);
  return {
    caKeyFile: issuer.keyFile,
    caFile: issuer.certFile,
    certify: (owner, names, days) =>
      issue(directory, owner, [`subjectAltName=${names}`, 'basicConstraints=CA:FALSE'], {
        issuer,
        days,
      }),
  };
}
