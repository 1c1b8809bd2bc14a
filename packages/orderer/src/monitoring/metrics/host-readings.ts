/**
 * Metrics about the process's environment: free space on the data disk, the last backup, and the
 * expiry times of the NATS credentials and certificates.
 */
import { freeBytesAt } from '@cairn/platform/free-space';
import { lastBackupMs } from '@cairn/store';
import {
  certificateFileExpiresMs,
  credentialsExpireMs,
  type Expiry,
  type NatsCredentials,
  type NatsTls,
  parseServer,
  probeNatsServer,
  withoutSecrets,
} from '@cairn/transport';

export interface HostReadings {
  diskFreeBytes(): number;
  /** Unix time, or null if the data directory has never been backed up. */
  lastBackupMs?(): number | null;
  /** The size that the data file cannot exceed, however large the disk is. */
  readonly fileLimitBytes?: number;
  /** The `host:port` of the NATS server to which the orderer returns. */
  readonly preferredServer?: string | undefined;
  /** Unix time, or `Infinity` for credentials that do not expire. */
  readonly credentialsExpireSeconds: number;
  /** Unix time by kind of certificate. A kind is absent if it is not used or not known yet. */
  readonly certificatesExpireSeconds: Readonly<Partial<Record<'server' | 'client', number>>>;
}

export interface NatsEndpoint {
  /** The first server is the preferred one. */
  readonly servers: readonly string[];
  readonly tls?: NatsTls | undefined;
}

/**
 * Certificates are checked periodically, because a server's can be renewed while connections stay
 * open.
 */
const CHECK_INTERVAL_MS = 3_600_000;

export function createHostReadings(
  directory: string,
  credentials: NatsCredentials,
  nats: NatsEndpoint,
  fileLimitBytes = Number.POSITIVE_INFINITY,
): HostReadings {
  const served = servedCertificates(nats);
  return {
    diskFreeBytes: () => freeBytesAt(directory),
    lastBackupMs: () => lastBackupMs(directory),
    fileLimitBytes,
    preferredServer: nats.servers[0] && parseServer(withoutSecrets(nats.servers[0])).address,
    credentialsExpireSeconds: credentialsExpireMs(credentials) / 1000,
    get certificatesExpireSeconds() {
      const server = served();
      const path = nats.tls?.certFile;
      return {
        ...(server !== null && { server: server / 1000 }),
        ...(path !== undefined && { client: certificateFileExpiresMs(path) / 1000 }),
      };
    },
  };
}

/**
 * Lists the upcoming expiries. Open connections keep working after an expiry, so it would otherwise
 * go unnoticed until a restart.
 */
export function expiriesOf(surroundings: HostReadings): readonly Expiry[] {
  const { server = Infinity, client = Infinity } = surroundings.certificatesExpireSeconds;
  const remedy = '"cairn doctor" shows which file to replace.';
  return [
    ['The login for NATS', surroundings.credentialsExpireSeconds] as const,
    ['A certificate of the NATS servers', server] as const,
    ['The client certificate for NATS', client] as const,
  ].map(([what, seconds]) => ({ what, expiresMs: seconds * 1000, remedy }));
}

/**
 * Returns a getter for the earliest server certificate expiry as of the last check. Scrapes trigger
 * the checks, so there is no timer to stop.
 */
function servedCertificates({ servers, tls }: NatsEndpoint): () => number | null {
  let expiresMs: number | null = null;
  let lookedAtMs = Number.NEGATIVE_INFINITY;
  const look = async (): Promise<void> => {
    const found = await Promise.allSettled(servers.map((server) => probeNatsServer(server, tls)));
    const known = found.flatMap((look) =>
      look.status === 'fulfilled' ? (look.value.certificate?.expiresMs ?? []) : [],
    );
    if (known.length > 0) expiresMs = Math.min(...known);
  };
  const lookIfDue = (): number | null => {
    if (performance.now() - lookedAtMs > CHECK_INTERVAL_MS) {
      lookedAtMs = performance.now();
      void look();
    }
    return expiresMs;
  };
  lookIfDue();
  return lookIfDue;
}
