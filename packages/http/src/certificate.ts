/**
 * The certificate of an HTTPS listener. The files are read again periodically, so that a renewal
 * needs no restart. The last valid pair stays in use while the files are unusable, which is normal
 * for a moment, because the two files cannot be replaced at the same time.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { readTextFile, TextError } from '@cairn/platform';
import { certificatesExpireMs, exitCodes } from '@cairn/transport';

const REREAD_EVERY_MS = 10_000;

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

interface PemPair {
  readonly cert: string;
  readonly key: string;
}

export class CertificateError extends Error {
  override readonly name = 'CertificateError';
  readonly code = 'CONFIG_INVALID';
  readonly exitCode = exitCodes.usage;
}

export class Certificate {
  readonly #files: CertificateFiles;
  #pair: PemPair;

  /** Throws `CONFIG_INVALID`. Accepts an expired certificate, so that an orderer can still start. */
  constructor(files: CertificateFiles) {
    this.#files = files;
    this.#pair = readPair(files);
  }

  get pair(): PemPair {
    return this.#pair;
  }

  /** The earliest expiry time in the chain that is in use. */
  get expiresMs(): number {
    return certificatesExpireMs(this.#pair.cert);
  }

  /** Reports each renewal, and each new reason for rejecting one. Returns a function that stops. */
  watch(renewed: () => void, rejected: (reason: string) => void): () => void {
    let lastReason = '';
    const timer = setInterval(() => {
      try {
        if (this.#reread()) renewed();
        lastReason = '';
      } catch (error) {
        const { message } = error as Error;
        if (message !== lastReason) rejected(message);
        lastReason = message;
      }
    }, REREAD_EVERY_MS).unref();
    return () => clearInterval(timer);
  }

  #reread(): boolean {
    const pair = readPair(this.#files);
    if (pair.cert === this.#pair.cert) return false;
    const { validFrom, validTo } = new X509Certificate(pair.cert);
    if (Date.now() < Date.parse(validFrom) || Date.now() > Date.parse(validTo)) {
      const { certFile } = this.#files;
      throw new CertificateError(`${certFile} is valid only from ${validFrom} to ${validTo}.`);
    }
    this.#pair = pair;
    return true;
  }
}

/** Node.js accepts an empty file or a key of another type, and then fails every handshake. */
function readPair({ certFile, keyFile }: CertificateFiles): PemPair {
  const chain = readPem(certFile, 'CERTIFICATE');
  const [key] = readPem(keyFile, 'PRIVATE KEY');
  const pair = { cert: chain.join(''), key: key! };
  try {
    const privateKey = createPrivateKey(pair.key);
    const at = chain.findIndex((pem) => new X509Certificate(pem).checkPrivateKey(privateKey));
    if (at < 0) throw new Error('the key does not belong to the certificate');
    if (at > 0) throw new Error("the server's certificate must come first in the chain");
    createSecureContext(pair);
    return pair;
  } catch (error) {
    const reason = (error as Error).message;
    throw new CertificateError(`Cannot use ${certFile} with ${keyFile} for HTTPS: ${reason}.`);
  }
}

/** Rewrites the blocks of one kind, because OpenSSL rejects indented or joined lines. */
function readPem(path: string, kind: 'CERTIFICATE' | 'PRIVATE KEY'): string[] {
  const fail = (reason: string) => new CertificateError(`Cannot use ${path} for HTTPS: ${reason}`);
  let text: string;
  try {
    text = readTextFile(path);
  } catch (error) {
    const hint = error instanceof TextError ? ' Convert a DER or PKCS #12 file to PEM.' : '';
    throw fail(`${(error as Error).message.replace(/\.?$/, '.')}${hint}`);
  }
  if (kind === 'PRIVATE KEY' && /BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(text)) {
    throw fail('the key is encrypted. Remove its passphrase with "openssl pkey".');
  }
  const pattern = `-----BEGIN ((?:RSA |EC )?${kind})-----(?:([\\w\\s+/=]+)-----END \\1-----)?`;
  const blocks = [...text.matchAll(new RegExp(pattern, 'g'))];
  if (blocks.length === 0) throw fail(`it has no PEM block "-----BEGIN ${kind}-----".`);
  return blocks.map(([, label, body]) => {
    if (body === undefined) throw fail(`a ${label} block is incomplete or damaged.`);
    const lines = body.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n');
    return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
  });
}
