/** Serves the REST API on a port, with its certificate and access log. */
import {
  Certificate,
  type CertificateFiles,
  isLoopback,
  type RenewalEvents,
  type RunningServer,
  type ServerOptions,
  startServer,
} from '@cairn/http';
import { structuredWaitLog, WaitState } from '@cairn/toolkit';
import { warnOfExpiries } from '@cairn/transport';
import { AccessLogFile } from './access/access-log-file.ts';
import { RequestRecorder } from './access/request-recorder.ts';
import { ChannelOutages } from './channel-outages.ts';
import { Gateway, type GatewayOptions, routes } from './gateway.ts';

export interface ListenerOptions extends ServerOptions {
  readonly tls?: CertificateFiles | undefined;
  readonly accessLog?: { readonly file: string; readonly reads?: boolean | undefined } | undefined;
}

export type RunningGateway = Awaited<ReturnType<typeof serveGateway>>;

/** Throws `PORT_IN_USE`, or `CONFIG_INVALID` for an unusable certificate or access log. */
export async function serveGateway(
  options: GatewayOptions & { readonly log: { warn: GatewayOptions['log']['error'] } },
  { tls, accessLog, ...listener }: ListenerOptions,
) {
  const { log, bus } = options;
  const certificate = tls && new Certificate(tls);
  const file = accessLog ? new AccessLogFile(accessLog.file, log) : null;
  const recorder = new RequestRecorder(routes, file, accessLog?.reads === true);
  const waits = new WaitState(structuredWaitLog(log));
  // An orderer reports its own connection and channels.
  const outages = options.orderer === null ? new ChannelOutages(bus, log) : null;
  if (outages !== null) waits.watchConnection(bus);
  const gateway = new Gateway({
    ...options,
    recorder,
    isSecure: tls !== undefined,
    onChannelFailure: (channel, error) => outages?.noteFailure(channel, error),
  });
  const close = async (server?: RunningServer): Promise<void> => {
    waits.close();
    outages?.close();
    gateway.close();
    await server?.close();
    await recorder.close();
  };
  const server = await startServer(gateway.app, {
    ...listener,
    certificate,
    onRejected: (rejection) => recorder.rejected(rejection),
    onWarning: (message) => log.warn({}, `REST API: ${message}`),
  }).catch(async (error: unknown) => {
    await close();
    throw error;
  });
  if (!gateway.requiresTokens && !isLoopback(listener.host)) {
    log.warn(
      {},
      `REST API: no token is required, so anyone who can reach port ${server.port} on ${listener.host} can submit and read. Run "cairn user add NAME --http", and set CAIRN_HTTP_USERS_FILE to the users file.`,
    );
  }
  const warnOfDefects = (): void => {
    for (const { reason } of certificate?.defects ?? []) {
      log.warn({ code: 'CONFIG_INVALID' }, `REST API: ${tls?.certFile} ${reason}.`);
    }
  };
  const renewalEvents: RenewalEvents = {
    renewed: () => {
      server.renew();
      log.info({ file: tls?.certFile }, 'REST API: serving the renewed certificate');
      warnOfDefects();
    },
    rejected: (reason) =>
      log.warn({ code: 'CONFIG_INVALID' }, `REST API: keeping the previous certificate. ${reason}`),
  };
  const stopWatching = certificate?.watch(renewalEvents);
  warnOfDefects();
  if (certificate !== undefined) {
    const ending = { what: 'The HTTPS certificate', remedy: `Renew ${tls?.certFile}.` };
    warnOfExpiries(
      () => [{ ...ending, expiresMs: certificate.expiresMs }],
      (sentence) => log.warn({ code: 'EXPIRES' }, sentence),
    );
  }
  return {
    port: server.port,
    /** Returns the current values of the HTTP metrics. */
    readings: () => ({
      requests: recorder.counts,
      certificateExpiresMs: certificate?.expiresMs,
      droppedLogLines: file?.droppedLines,
      failingKeyRefreshes: gateway.failingKeyRefreshes,
      isAuthUnavailable: gateway.isAuthUnavailable,
      isConnected: bus.connected,
      waitingChannels: outages?.waiting.length,
    }),
    waitingChannels: () => outages?.waiting ?? [],
    /** Reopens the access log, and reads the certificate without waiting for the next check. */
    reloadFiles: () => {
      file?.reopen();
      certificate?.reload(renewalEvents);
    },
    close: () => {
      stopWatching?.();
      return close(server);
    },
  };
}
