/** The certificates of the machines. A machine generates its own TLS key, and returns only a signing request. */
import type { ClusterDirectory } from '../directory/paths.ts';
import { signRequest } from '../lifecycle/authority.ts';
import { type Host, runScript } from './ssh.ts';
import { commitCommands, PRIVATE, writeCommands } from './transfer.ts';

export const CERTIFICATE_PATH = '/etc/cairn/tls/nats.pem';
export const TLS_KEY_PATH = '/etc/cairn/tls/nats.key';

/** Has the machine generate a key. Returns the commands that install it with its certificate. */
export async function issueCertificate(
  machine: Host,
  clusterDir: ClusterDirectory,
  fence: string,
  signal: AbortSignal,
): Promise<string> {
  const script = `${fence}mkdir -p /etc/cairn/tls; umask 077
openssl ecparam -name prime256v1 -genkey -noout -out ${TLS_KEY_PATH}.new
request=$(openssl req -new -key ${TLS_KEY_PATH}.new -subj /CN=nats)
echo "$request" | report request
`;
  const reports = await runScript(machine, script, { signal });
  const certificate = await signRequest(clusterDir, reports('request'), [machine.host]);
  return `${commitCommands(TLS_KEY_PATH, PRIVATE)}${writeCommands(CERTIFICATE_PATH, certificate)}`;
}
