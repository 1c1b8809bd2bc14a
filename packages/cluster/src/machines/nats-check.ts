/**
 * Has a machine's own `nats-server -t` test the configuration that a deployment would give it. The
 * test runs on a temporary copy of `/etc/cairn`, so the operator's own includes are found too.
 */
import { posix } from 'node:path';
import { variablesIn } from './environment.ts';
import {
  type MachineTarget,
  type ManagedFile,
  NATS_CONFIGURATION,
  SHARED_ENVIRONMENT,
} from './layout.ts';
import { lastLinesOf, quote, RUN_DIRECTORY } from './ssh.ts';

/** The machine's lock protects this directory. */
const COPY_ROOT = `${RUN_DIRECTORY}/nats-check`;
const DIRECTORY = '/etc/cairn/';

/** The variables of the unit's drop-ins. systemd quotes them for a shell. */
const DROP_IN_VARIABLES = `command eval "export _ $(systemctl show --value -p Environment nats-server)" || true`;
/** The variables in the drop-ins' files. systemd removes the quotes around a value. */
const DROP_IN_FILES = `for file in $(systemctl show --value -p EnvironmentFiles nats-server | cut -d ' ' -f 1); do
  [ "$file" != ${SHARED_ENVIRONMENT} ] && [ -f "$file" ] || continue
  while read -r line || [ -n "$line" ]; do
    case $line in *=\\"*\\" | *=\\'*\\') value=\${line#*=?}; line=\${line%%=*}=\${value%?} ;; esac
    case $line in [A-Za-z_]*=*) command export "$line" || true ;; esac
  done <"$file"
done`;

/** Returns commands that print the server's complaint, or nothing if it accepts the configuration. */
export function testNatsCommands(
  { name, host }: MachineTarget,
  files: readonly ManagedFile[],
  root = COPY_ROOT,
): string {
  const relocate = (text: string) => text.replaceAll(DIRECTORY, `${root}${DIRECTORY}`);
  const copyOf = (path: string) => quote(relocate(path));
  const isRead = ({ path, effects }: ManagedFile) =>
    path.startsWith(DIRECTORY) && effects.some((effect) => effect !== 'orderer');
  // The copy consists of links, so each one is removed before its path is written.
  const writes = files.filter(isRead).map(({ path, content }) => {
    const encoded = Buffer.from(relocate(`${content ?? ''}`)).toString('base64');
    return `mkdir -p ${copyOf(`${posix.dirname(path)}/`)}; rm -f ${copyOf(path)}
printf %s ${quote(encoded)} | base64 -d >${copyOf(path)}`;
  });
  const [certificate, key] = [`${DIRECTORY}tls/nats.pem`, `${DIRECTORY}tls/nats.key`];
  const variables = Object.entries({
    NATS_NAME: `'${name}'`,
    NATS_ADDRESS: `'${host}:4222'`,
    NATS_CA_FILE: `${DIRECTORY}tls/ca.pem`,
    NATS_CERT_FILE: certificate,
    NATS_KEY_FILE: key,
    ...variablesIn(`${files.find(({ path }) => path === SHARED_ENVIRONMENT)?.content ?? ''}`),
  }).map(([variable, value]) => `export ${variable}=${quote(relocate(value))}`);
  // The server's certificate may not exist yet, and has its own checks, so a temporary one stands in.
  return `(
umask 077; server=$(command -v nats-server) || exit 0
rm -rf ${quote(root)}; trap ${quote(`rm -rf ${quote(root)}`)} EXIT
mkdir -p ${copyOf(`${DIRECTORY}tls`)} || { echo ${quote(`Cannot create ${root}.`)}; exit; }
ln -s /etc/* ${quote(`${root}/etc`)} || true
cp -RLs ${DIRECTORY}. ${copyOf(DIRECTORY)} || true
${writes.join('\n')}
[ -e ${copyOf(NATS_CONFIGURATION)} ] || exit 0
rm -f ${copyOf(certificate)} ${copyOf(key)}
openssl ecparam -name prime256v1 -genkey -noout -out ${copyOf(key)} 2>&1 || exit 0
openssl req -new -x509 -subj /CN=nats -key ${copyOf(key)} -out ${copyOf(certificate)} 2>&1 || exit 0
output=$(
${DROP_IN_VARIABLES}
${variables.join('\n')}
${DROP_IN_FILES}
"$server" -t --config ${copyOf(NATS_CONFIGURATION)} 2>&1) || echo "\${output:-nats-server -t failed.}"
)`;
}

/** Returns the complaint with the paths of the real files, or null. */
export function parseNatsComplaint(output: string, root = COPY_ROOT): string | null {
  return (
    lastLinesOf(output.replaceAll(`${root}/etc/`, '/etc/').replace(/^nats-server: /, '')) || null
  );
}
