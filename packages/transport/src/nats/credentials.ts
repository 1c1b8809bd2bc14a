/** How a client logs in to NATS. */
export type NatsCredentials =
  | { readonly kind: 'none' }
  | { readonly kind: 'nkeySeed'; readonly nkeySeed: string }
  | { readonly kind: 'credsFile'; readonly credsFile: string }
  /** A bearer JWT, which requires no signature. */
  | { readonly kind: 'jwt'; readonly jwt: string }
  | { readonly kind: 'password'; readonly user: string; readonly password: string }
  | { readonly kind: 'token'; readonly token: string };

/** Extracts the reason from a message such as "ENOENT: no such file or directory, open '/x'". */
export const systemReasonOf = ({ message }: Error): string =>
  /^[A-Z]+: ([^,]+)/.exec(message)?.[1] ?? message.replace(/\.$/, '');
