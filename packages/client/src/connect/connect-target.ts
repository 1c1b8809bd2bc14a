/** Connects to a target. Errors report where the address and the credentials came from. */
import {
  type Bus,
  CairnError,
  cairnError,
  connectNatsBus,
  inboxPrefixOf,
  type RequestOutcome,
  rejectionIn,
  type Subjects,
  subjectsOf,
} from '@cairn/transport';
import { START_ADVICE } from './local-cluster.ts';
import type { OptionNames, ServerTarget } from './resolve-target.ts';

export interface ConnectTargetOptions {
  readonly name: string;
  readonly optionNames: OptionNames;
  /** How long to retry while no server responds. The default, 0, tries each server once. */
  readonly connectTimeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Set if `cairn up` starts the target, so that an error can suggest that command. */
  readonly isLocal?: boolean | undefined;
}

/** The default client user in the NATS configuration that `cairn init` writes. */
const CLIENT_USER = 'client';

/**
 * Connects, or rejects with a `CairnError`. If no user is specified, it also tries the inbox of the
 * default client user, because applications written for the first release use that user's seed
 * without naming the user.
 */
export async function connectTarget(
  target: Omit<ServerTarget, 'cluster'>,
  options: ConnectTargetOptions,
): Promise<Bus> {
  const { servers, credentials, tls } = target;
  const { name, signal, connectTimeoutMs = 0 } = options;
  const connectWith = (inboxPrefix: string | undefined) =>
    connectNatsBus({
      servers,
      credentials,
      name,
      connectTimeoutMs,
      requiresInbox: true,
      mayRoam: true,
      ...(signal !== undefined && { signal }),
      ...(inboxPrefix !== undefined && { inboxPrefix }),
      ...(tls !== undefined && { tls }),
    });
  try {
    return await connectWith(target.inboxPrefix);
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    if (error.code === 'NOT_ALLOWED' && target.inboxPrefix === undefined) {
      const bus = await connectWith(inboxPrefixOf(CLIENT_USER)).catch(() => null);
      if (bus !== null) return bus;
    }
    throw withContext(error, target, options);
  }
}

function withContext(
  error: CairnError,
  target: Omit<ServerTarget, 'cluster'>,
  { optionNames: names, isLocal }: ConnectTargetOptions,
): CairnError {
  const { credentials, tls, addressFrom, loginFrom } = target;
  const sentences = [error.message];
  const hasLogin = credentials.kind !== 'none' || tls !== undefined;
  if (error.code === 'NOT_AUTHENTICATED' && !hasLogin) {
    sentences.push(`Provide one with ${names.credentials}.`);
  }
  if (error.code === 'NO_NATS' && isLocal) sentences.push(START_ADVICE);
  if (error.code === 'NOT_ALLOWED') sentences.push(`Specify its NATS user with ${names.user}.`);
  if (loginFrom !== null && error.status < 500) sentences.push(`The login is from ${loginFrom}.`);
  sentences.push(
    addressFrom === null
      ? 'The address is the default, because no local cluster was found here. Set CAIRN_DIR to use a cluster in another directory.'
      : `The address is from ${addressFrom}.`,
  );
  return cairnError(error.code, { message: sentences.join(' ') }, rootCauseOf(error));
}

/** Returns the underlying socket or TLS error. The wrapping errors add nothing to the message. */
function rootCauseOf(error: Error): unknown {
  const { cause, chainedError } = error as { cause?: unknown; chainedError?: unknown };
  const inner = chainedError ?? cause;
  return typeof inner === 'object' && inner !== null ? rootCauseOf(inner as Error) : error;
}

/**
 * A subject token that NATS permissions match like the name of a channel or an orderer, but that is
 * not a valid name.
 */
const PLACEHOLDER_NAME = 'NONE';
const PERMISSION_PROBE_TIMEOUT_MS = 2_000;

/**
 * Probes which form of request subject the server permits. Returns null if it permits only subjects
 * without a user name, and `user` otherwise. That includes a login restricted to specific channels,
 * for which both probes fail.
 */
export async function permittedUser(
  bus: Bus,
  prefix: string,
  user: string | null,
): Promise<string | null> {
  if (user === null) return null;
  if (await isPermitted(bus, subjectsOf(prefix, user).info(PLACEHOLDER_NAME))) return user;
  return (await isPermitted(bus, subjectsOf(prefix).info(PLACEHOLDER_NAME))) ? null : user;
}

/** Probes whether the server permits administrative requests. The probe reaches no orderer. */
export const mayAdminister = (bus: Bus, subjects: Subjects): Promise<boolean> =>
  isPermitted(bus, subjects.admin(PLACEHOLDER_NAME, 'join'));

async function isPermitted(bus: Bus, subject: string): Promise<boolean> {
  const outcome = await new Promise<RequestOutcome>((resolve) => {
    bus.request(subject, new Uint8Array(0), { timeoutMs: PERMISSION_PROBE_TIMEOUT_MS }, resolve);
    bus.flush();
  });
  return outcome.kind !== 'reply' || rejectionIn(outcome.message)?.error.code !== 'NOT_ALLOWED';
}
