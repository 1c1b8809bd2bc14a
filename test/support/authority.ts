/** A certificate authority of a test, made with the commands of docs/operations/deploy.md. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

export interface Authority {
  readonly caFile: string;
  /** `names`: such as `DNS:localhost,IP:127.0.0.1`. */
  certify(name: string, names: string, days?: number): CertificateFiles;
}

function request(
  directory: string,
  name: string,
  words: readonly string[],
  days = 3650,
): CertificateFiles {
  const [certFile, keyFile] = [join(directory, `${name}.pem`), join(directory, `${name}.key`)];
  const { status, stderr } = spawnSync(
    'openssl',
    [
      ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'],
      ...[
        '-days',
        `${days}`,
        '-subj',
        `/CN=${name}`,
        '-keyout',
        keyFile,
        '-out',
        certFile,
        ...words,
      ],
    ],
    { encoding: 'utf8' },
  );
  if (status === 0) return { certFile, keyFile };
  throw new Error(`openssl made no certificate: ${stderr}`);
}

export function makeAuthority(directory: string, name = 'ca'): Authority {
  const { certFile: caFile, keyFile } = request(directory, name, []);
  return {
    caFile,
    certify: (owner, names, days) => {
      const signing = ['-CA', caFile, '-CAkey', keyFile];
      const extensions = [`subjectAltName=${names}`, 'basicConstraints=CA:FALSE'];
      const words = [...signing, ...extensions.flatMap((each) => ['-addext', each])];
      return request(directory, owner, words, days);
    },
  };
}
