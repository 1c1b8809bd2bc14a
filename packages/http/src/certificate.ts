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

type ParsedPair = PemPair & { readonly chain: readonly X509Certificate[] };

export class CertificateError extends Error {
  override readonly name = 'CertificateError';
  readonly code = 'CONFIG_INVALID';
  readonly exitCode = exitCodes.usage;
}

export class Certificate {
  readonly #files: CertificateFiles;
  #pair: ParsedPair;

  /** Throws `CONFIG_INVALID`. Accepts an expired certificate, so that an orderer can still start. */
  constructor(files: CertificateFiles) {
    this.#files = files;
    this.#pair = readPair(files);
  }

  get pair(): PemPair {
    return { cert: this.#pair.cert, key: this.#pair.key };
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
    const { certFile } = this.#files;
    const [own, ...issuers] = pair.chain;
    const { validFrom, validTo } = own!;
    if (Date.now() < Date.parse(validFrom) || Date.now() > Date.parse(validTo)) {
      throw new CertificateError(`${certFile} is valid only from ${validFrom} to ${validTo}.`);
    }
    const isNeeded = (each: X509Certificate) => own!.checkIssued(each) && !each.checkIssued(each);
    if (issuers.length === 0 && this.#pair.chain.some(isNeeded)) {
      throw new CertificateError(`${certFile} lacks the intermediate certificate of its issuer.`);
    }
    this.#pair = pair;
    return true;
  }
}

/** Node.js accepts an empty file or a key of another type, and then fails every handshake. */
function readPair({ certFile, keyFile }: CertificateFiles): ParsedPair {
  const blocks = readPem(certFile, 'CERTIFICATE');
  const [key] = readPem(keyFile, 'PRIVATE KEY');
  const pair = { cert: blocks.join(''), key: key! };
  try {
    const privateKey = createPrivateKey(pair.key);
    const chain = blocks.map((pem) => new X509Certificate(pem));
    const at = chain.findIndex((each) => each.checkPrivateKey(privateKey));
    if (at < 0) throw new Error('the key does not belong to the certificate');
    if (at > 0) throw new Error("the server's certificate must come first in the chain");
    if (chain.length > 1 && !chain.some((each) => chain[0]!.checkIssued(each))) {
      throw new Error("no certificate in the chain issued the server's certificate");
    }
    createSecureContext(pair);
    return { ...pair, chain };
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
