/** The authenticated caller of a request, and the checks of that caller's permissions. */
import { type Rejection, readableChannels, rejection, type UserAccess } from '@cairn/transport';

export interface Identity {
  /** Null if the API requires no token. An issuer and a subject come only from a verified JWT. */
  readonly principal:
    | { readonly user: string }
    | { readonly issuer: string; readonly subject: string }
    | null;
  readonly access: UserAccess;
  /** The Unix time at which the token expires, or null if it never does. */
  readonly expiresAtMs: number | null;
}

/** Stands in for a caller whose token was rejected. */
export const rejectedIdentity: Identity = {
  principal: null,
  access: { maySubmit: false, channels: [] },
  expiresAtMs: null,
};

export const unauthenticated = (message: string): Rejection =>
  rejection('NOT_AUTHENTICATED', { message });

export const expired = (atMs: number): Rejection =>
  unauthenticated(`The token expired at ${new Date(atMs).toISOString()}. Get a new token.`);

export function mayRead(access: UserAccess, channel: string): boolean {
  return readableChannels(access)?.includes(channel) ?? true;
}

/**
 * Authorizes a request. `channel` is the channel in the path, if any. The error is the same whether
 * or not that channel exists.
 */
export function rejectionFor(
  { principal, access }: Identity,
  method: 'GET' | 'POST',
  channel: string | undefined,
): Rejection | null {
  const denied = (message: string) => rejection('NOT_ALLOWED', { message });
  if (principal !== null && 'issuer' in principal && readableChannels(access)?.length === 0) {
    return denied(
      `The token of ${JSON.stringify(principal.subject)} is valid, but its claims match no grant. Ask your administrator for access.`,
    );
  }
  if (channel !== undefined && !mayRead(access, channel)) {
    return denied('This user does not have access to this channel.');
  }
  if (method === 'GET') return null;
  if (!access.maySubmit) return denied('This user has read-only access.');
  const isWritable = channel === undefined || (access.channels?.includes(channel) ?? true);
  return isWritable ? null : denied('This user has read-only access to this channel.');
}
