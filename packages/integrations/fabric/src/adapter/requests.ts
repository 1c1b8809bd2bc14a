/** Status codes and access control shared by the Broadcast and Deliver RPCs. */
import type { BlockSigner } from '../blocks.ts';
import type { ChannelConfiguration, SignedData } from '../configuration/channel.ts';
import { serializedIdentity } from '../configuration/values.ts';
import { UnsupportedInput } from '../errors.ts';
import type { FollowedChannel } from './followed-channel.ts';
import type { Log } from './log.ts';
import type { Metrics } from './metrics.ts';

/** The status codes by Fabric's names, which are also metric labels. */
export const statuses = {
  SUCCESS: 200,
  BAD_REQUEST: 400,
  FORBIDDEN: 403,
  NOT_FOUND: 404,
  INTERNAL_SERVER_ERROR: 500,
  SERVICE_UNAVAILABLE: 503,
} as const;

export type Status = keyof typeof statuses;

interface Service {
  /** The channels of the adapter, keyed by name. */
  readonly channels: ReadonlyMap<string, FollowedChannel>;
  /** The channels that the adapter has joined but could not resume. */
  readonly lost: ReadonlyMap<string, string>;

  readonly metrics: Metrics;
  readonly log: Log;
}

export interface BroadcastService extends Service {
  readonly signer: BlockSigner;
}

export interface DeliverService extends Service {
  /** If true, each request must contain the hash of the client's TLS certificate. */
  readonly needsCertificates: boolean;
}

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
  const groupPath = configuration.isInMaintenance ? '/Channel/Orderer' : '/Channel';
  const policy = `${groupPath}/${right}`;
  const denied = (reason: string) => ({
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
