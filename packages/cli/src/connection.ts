/** Connects a command to NATS using its options. `findTarget` decides their precedence. */

import {
  connectTarget,
  findTarget,
  localClusterDirectory,
  permittedUser,
  type Target as ServerTarget,
} from '@cairn/client';
import {
  administratorName,
  type Connection,
  type ConnectionTarget,
  clusterDirectoryAt,
  createConnection,
  existingLoginSeed,
  readClusterFile,
  requireClusterFile,
  runAndClose,
  type Work,
} from '@cairn/cluster';
import {
  certificateFileExpiresMs,
  credentialsExpireMs,
  type Ending,
  subjectsOf,
  warnOfEndings,
} from '@cairn/transport';
import type { z } from 'zod';
import type { Session } from './command.ts';
import type { connectionOptions } from './options.ts';

export type ConnectionInput = Readonly<
  Omit<z.output<z.ZodObject<typeof connectionOptions>>, 'json'>
>;

export interface Target extends Omit<ServerTarget, 'cluster' | 'servers'>, ConnectionTarget {}

const optionNames = { servers: '--server', credentials: '--creds or --nkey', user: '--user' };

/** Throws a usage error for credentials that cannot be read. */
export function targetOf(input: ConnectionInput, { terminal }: Session): Target {
  const { dir, server, creds, nkey, context, user, inboxPrefix, prefix } = input;
  const { tlsCaFile: caFile, tlsCertFile: certFile, tlsKeyFile: keyFile } = input;
  const handshakeFirst = input.tlsHandshakeFirst;
  const hasTls = Boolean(caFile ?? certFile ?? keyFile ?? handshakeFirst);
  const options = {
    servers: server,
    credentials: creds ?? nkey,
    context,
    user,
    inboxPrefix,
    directory: dir,
    tls: hasTls ? { caFile, certFile, keyFile, handshakeFirst } : undefined,
  };
  const target = findTarget(options, terminal.environment, optionNames);
  // Fail if the given directory has no cluster, because the default server would belong to a
  // different cluster.
  const isNamed = dir !== localClusterDirectory({}) && creds === undefined && nkey === undefined;
  if (target.addressFrom === null && isNamed) requireClusterFile(clusterDirectoryAt(dir));
  return {
    ...target,
    subjects: subjectsOf(prefix, target.user),
    cluster: target.cluster === null ? null : readClusterFile(clusterDirectoryAt(dir)),
  };
}

/**
 * Lists expiring credentials. The login is read only once, but the certificate is reread on each
 * connection.
 */
function expiriesOf({ credentials, tls }: Target): readonly Ending[] {
  const login = {
    what: 'The NATS login',
    expiresMs: credentialsExpireMs(credentials),
    remedy: 'Create a new login and restart this command.',
  };
  const path = tls?.certFile;
  if (path === undefined) return [login];
  const what = `The client certificate ${path}`;
  return [login, { what, expiresMs: certificateFileExpiresMs(path), remedy: 'Renew it.' }];
}

export async function connect(input: ConnectionInput, session: Session): Promise<Connection> {
  const target = targetOf(input, session);
  const { signal, terminal, isLongRunning } = session;
  const bus = await connectTarget(target, { name: 'cairn', optionNames, signal });
  if (isLongRunning) {
    warnOfEndings(
      () => expiriesOf(target),
      (sentence) => terminal.note(`cairn: ${sentence}`),
    );
  }
  const { prefix, user } = target.subjects;
  // NATS permissions from older releases do not allow the user token in subjects.
  const subjects = subjectsOf(prefix, await permittedUser(bus, prefix, user));
  return createConnection(
    bus,
    clusterDirectoryAt(input.dir),
    { ...target, subjects },
    input.timeoutMs,
  );
}

/** Runs `work` with a connection, and closes the connection even if `work` fails. */
export const withConnection = async <T>(
  input: ConnectionInput,
  session: Session,
  work: Work<T>,
): Promise<T> => runAndClose(await connect(input, session), work);

function asAdministrator<Input extends ConnectionInput>(input: Input): Input {
  const isGiven = [input.creds, input.nkey, input.context].some((each) => each !== undefined);
  const nkey = existingLoginSeed(clusterDirectoryAt(input.dir), administratorName);
  if (isGiven || nkey === null) return input;
  // Override CAIRN_USER, which is meant for non-administrative commands.
  return { ...input, nkey, user: administratorName };
}

/** Connects as the cluster's administrator, unless other credentials are given. */
export const withAdministration = <T>(
  input: ConnectionInput,
  session: Session,
  work: (connection: Connection) => Promise<T>,
): Promise<T> => withConnection(asAdministrator(input), session, work);
