/**
 * The certificate of an HTTPS listener. The files are read again periodically, so that a renewal
 * needs no restart. The last valid pair stays in use while the files are unusable, which is normal
 * for a moment, because the two files cannot be replaced at the same time.
 */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { exitCodes, OperationalError, TextError } from '@cairn/platform';
import { certificatesExpireMs } from '@cairn/transport';
import { type Chain, type ChainDefect, findChainDefects } from './certificate-chain.ts';
import { WatchedFile } from './watched-file.ts';

export { findChainDefects };

const REREAD_EVERY_MS = 10_000;

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

interface PemPair {
  readonly cert: string;
  readonly key: string;
}

type ParsedPair = PemPair & { readonly chain: Chain };

type PemFiles = Readonly<Record<keyof PemPair, WatchedFile<readonly string[]>>>;

export interface RenewalEvents {
  /** Check `defects` for warnings about the new chain. */
  readonly renewed: () => void;
  /** Called once for each new reason. */
  readonly rejected: (reason: string) => void;
}

export class CertificateError extends OperationalError {
  override readonly name = 'CertificateError';
  readonly code = 'CONFIG_INVALID';
  readonly exitCode = exitCodes.usage;
}

export class Certificate {
  readonly #files: PemFiles;
  #pair: ParsedPair;
  #lastRejection = '';
  /** The defects that the chain in use had when it was loaded. */
  defects: readonly ChainDefect[];

  /** Throws `CONFIG_INVALID`. Accepts a chain with defects, so that an orderer can still start. */
  constructor({ certFile, keyFile }: CertificateFiles) {
    this.#files = {
      cert: new WatchedFile(certFile, (text) => parsePem(text, 'CERTIFICATE')),
      key: new WatchedFile(keyFile, (text) => parsePem(text, 'PRIVATE KEY')),
    };
    this.#pair = readPair(this.#files);
    this.defects = findChainDefects(this.#pair.chain);
  }

  get pair(): PemPair {
    return { cert: this.#pair.cert, key: this.#pair.key };
  }

  /** The earliest expiry time in the chain that is in use. */
  get expiresMs(): number {
    return certificatesExpireMs(this.#pair.cert);
  }

  /** Reloads the files periodically. Returns a function that stops. */
  watch(events: RenewalEvents): () => void {
    const timer = setInterval(() => this.reload(events), REREAD_EVERY_MS).unref();
    return () => clearInterval(timer);
  }

  reload({ renewed, rejected }: RenewalEvents): void {
    try {
      if (this.#replacePair()) renewed();
      this.#lastRejection = '';
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#lastRejection) rejected(message);
      this.#lastRejection = message;
    }
  }

  /** Judges unchanged files again, because a rejected certificate may have become valid. */
  #replacePair(): boolean {
    const pair = readPair(this.#files);
    if (pair.cert === this.#pair.cert) return false;
    const defects = findChainDefects(pair.chain, this.#pair.chain);
    const fatal = defects.find(({ isBroken }) => isBroken);
    if (fatal) throw new CertificateError(`${this.#files.cert.path} ${fatal.reason}.`);
    this.defects = defects;
    this.#pair = pair;
    return true;
  }
}

/** Node.js accepts an empty file or a key of another type, and then fails every handshake. */
function readPair(files: PemFiles): ParsedPair {
  const blocks = readBlocks(files.cert);
  const [key] = readBlocks(files.key);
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
    return { ...pair, chain: [chain[0]!, ...chain.slice(1)] };
  } catch (error) {
    const reason = (error as Error).message;
    throw new CertificateError(
      `Cannot use ${files.cert.path} with ${files.key.path} for HTTPS: ${reason}.`,
    );
  }
}

function readBlocks(file: WatchedFile<readonly string[]>): readonly string[] {
  file.refresh();
  const { path, content } = file;
  if (!(content instanceof Error)) return content;
  const hint = content instanceof TextError ? ' Convert a DER or PKCS #12 file to PEM.' : '';
  const reason = content.message.replace(/\.?$/, '.');
  throw new CertificateError(`Cannot use ${path} for HTTPS: ${reason}${hint}`);
}

/** Rewrites the blocks of one kind, because OpenSSL rejects indented or joined lines. */
function parsePem(text: string, kind: 'CERTIFICATE' | 'PRIVATE KEY'): string[] {
  if (kind === 'PRIVATE KEY' && /BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(text)) {
    throw new Error('the key is encrypted. Remove its passphrase with "openssl pkey".');
  }
  const pattern = `-----BEGIN ((?:RSA |EC )?${kind})-----(?:([\\w\\s+/=]+)-----END \\1-----)?`;
  const blocks = [...text.matchAll(new RegExp(pattern, 'g'))];
  if (blocks.length === 0) throw new Error(`it has no PEM block "-----BEGIN ${kind}-----".`);
  return blocks.map(([, label, body]) => {
    if (body === undefined) throw new Error(`a ${label} block is incomplete or damaged.`);
    const lines = body.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n');
    return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
  });
}
