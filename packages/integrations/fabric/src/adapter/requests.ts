/** Status codes and access control shared by the Broadcast and Deliver RPCs. */
import type { ChannelConfiguration, SignedData } from '../configuration/channel.ts';
import { serializedIdentity } from '../configuration/values.ts';
import { UnsupportedInput } from '../errors.ts';
import type { FollowedChannel } from './followed-channel.ts';

export const statuses = {
  success: 200,
  badRequest: 400,
  forbidden: 403,
  notFound: 404,
  internalError: 500,
  unavailable: 503,
} as const;

export type Status = (typeof statuses)[keyof typeof statuses];

/** Fabric's names for the status codes, used as metric labels. */
export const statusNames: Readonly<Record<Status, string>> = {
  200: 'SUCCESS',
  400: 'BAD_REQUEST',
  403: 'FORBIDDEN',
  404: 'NOT_FOUND',
  500: 'INTERNAL_SERVER_ERROR',
  503: 'SERVICE_UNAVAILABLE',
};

/** The channels of an adapter, keyed by name. */
export type Channels = ReadonlyMap<string, FollowedChannel>;

export interface Denial {
  readonly policy: string;
  readonly organization: string;
  readonly reason: string;
}

function organizationOf(creator: Buffer): string {
  try {
    return serializedIdentity.read(creator).mspId;
  } catch {
    return 'unknown';
  }
}

/**
 * Returns when the signer's certificate expires. Returns null for an identity that the channel does
 * not know, which the policy check then rejects.
 */
export function expiryOf(configuration: ChannelConfiguration, creator: Buffer): Date | null {
  try {
    return configuration.identify(creator)?.certificate.notAfter ?? null;
  } catch (error) {
    if (error instanceof UnsupportedInput) return null;
    throw error;
  }
}

/**
 * Returns null if the signer is authorized. In maintenance mode, only members of the orderer
 * organizations are authorized.
 */
export function denialOf(
  configuration: ChannelConfiguration,
  right: 'Readers' | 'Writers',
  signed: SignedData,
): Denial | null {
  const place = configuration.isInMaintenance ? '/Channel/Orderer' : '/Channel';
  const policy = `${place}/${right}`;
  const denied = (reason: string): Denial => ({
    policy,
    organization: organizationOf(signed.creator),
    reason,
  });
  try {
    const isSatisfied = configuration.policies.find(policy)?.(configuration.signersOf([signed]));
    return isSatisfied === true ? null : denied('The signature does not satisfy the policy.');
  } catch (error) {
    if (error instanceof UnsupportedInput) return denied(error.message);
    throw error;
  }
}
