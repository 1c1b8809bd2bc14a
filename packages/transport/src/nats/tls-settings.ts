/** Separate from `tls.ts`, because browser projects compile this type without those of Node.js. */

/** Paths of PEM files. Setting any of them makes TLS mandatory. */
export interface NatsTls {
  /** The CAs that are trusted to sign the server's certificate. Defaults to those of Node.js. */
  readonly caFile?: string | undefined;
  /** The client's certificate, for servers that verify clients. */
  readonly certFile?: string | undefined;
  /** The private key of that certificate. */
  readonly keyFile?: string | undefined;
  /** Starts with the TLS handshake, for servers configured with `handshake_first`. */
  readonly handshakeFirst?: boolean | undefined;
}
