/** Defines the metrics of the REST API, which orderers and `cairn gateway` both export. */
import type { Sample } from './weighted-histogram.ts';

export interface HttpReadings {
  /** The number of responses by operation and status. */
  readonly requests: ReadonlyMap<string, ReadonlyMap<number, number>>;
  readonly certificateExpiresMs: number | undefined;
  readonly droppedLogLines: number | undefined;
  readonly failingKeyRefreshes: number;
  readonly isAuthUnavailable: boolean;
  readonly isConnected: boolean;
  readonly waitingChannels: number | undefined;
}

const optional = (help: string, read: (http: HttpReadings) => number | undefined) => ({
  labels: [],
  help,
  readHttp(http: HttpReadings): Sample[] {
    const value = read(http);
    return value === undefined ? [] : [{ labels: {}, value }];
  },
});

export const httpMetricTable = {
  cairn_http_requests_total: {
    labels: ['operation', 'status'],
    help: 'Responses of the REST API, by OpenAPI `operationId` (`other` if no route matches) and status (499 if the caller disconnected). Health checks and console files are not counted.',
    readHttp: ({ requests }: HttpReadings): Sample[] =>
      [...requests].flatMap(([operation, counts]) =>
        [...counts].map(([status, value]) => ({
          labels: { operation, status: `${status}` },
          value,
        })),
      ),
  },
  cairn_http_certificate_expire_timestamp_seconds: optional(
    'Unix time of the earliest expiry in the served HTTPS certificate chain. Absent without HTTPS.',
    ({ certificateExpiresMs }) => certificateExpiresMs && certificateExpiresMs / 1000,
  ),
  cairn_http_access_log_dropped_total: optional(
    'Lines that could not be written to the access log. Absent without an access log.',
    ({ droppedLogLines }) => droppedLogLines,
  ),
  cairn_http_failing_issuers: optional(
    'Number of identity providers whose latest key refresh failed.',
    ({ failingKeyRefreshes }) => failingKeyRefreshes,
  ),
  cairn_http_auth_unavailable: optional(
    '1 while the REST API rejects every request because a token file is unusable, and 0 otherwise.',
    ({ isAuthUnavailable }) => Number(isAuthUnavailable),
  ),
  cairn_http_nats_connected: optional(
    '1 while the REST API has a connection to NATS, and 0 otherwise.',
    ({ isConnected }) => Number(isConnected),
  ),
  cairn_http_waiting_channels: optional(
    'Channels for which a request has failed, and whose leader `cairn gateway` has been unable to reach since. Absent on orderers.',
    ({ waitingChannels }) => waitingChannels,
  ),
} as const;
