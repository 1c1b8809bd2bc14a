/**
 * Reads a packed CLI, and installs it on machines. Each package gets a directory of its own, so an
 * installation never disturbs the running orderer. `/opt/cairn` links to the selected package.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { readFileOrFail, usageError } from '@cairn/toolkit';
import { parseJson } from '@cairn/transport';
import { z } from 'zod';
import type { Observer } from '../observer.ts';
import { type Host, quote, runScript } from './ssh.ts';
import { upload } from './transfer.ts';

/** The files of a package that are copied to other places, relative to its `deploy` directory. */
const SHIPPED_FILES = [
  'systemd/cairn@.service',
  'systemd/nats-server.service',
  'systemd/sysusers.conf',
  'nats/nats-server.conf',
  'nats/nats-tls.conf',
  'nats/nats-organization.conf',
  'prometheus/alerts.rules.yml',
] as const;

export type ShippedFile = (typeof SHIPPED_FILES)[number];

export interface Package {
  readonly path: string;
  readonly version: string;
  /** The npm prefix on a machine. Its name includes a digest, because builds can share a version. */
  readonly prefix: string;
  readonly files: Readonly<Record<ShippedFile, string>>;
}

const manifestSchema = z.object({
  name: z.literal('@cairn/cli'),
  version: z.string().regex(/^\d+\.\d+\.\d+[\w.+-]{0,64}$/),
});

export async function readPackage(given: string): Promise<Package> {
  // An absolute path cannot be mistaken for an option of tar, or for a remote file.
  const path = resolve(given);
  const digest = createHash('sha256').update(readFileOrFail(path)).digest('hex');
  const invalid = () =>
    usageError(`${given} is not a package of the CLI, such as cairn-cli-VERSION.tgz.`);
  const extract = (name: string) =>
    promisify(execFile)('tar', ['-xzOf', path, `package/${name}`]).then(
      ({ stdout }) => stdout,
      () => Promise.reject(invalid()),
    );
  const manifest = manifestSchema.safeParse(parseJson(await extract('package.json'))).data;
  if (manifest === undefined) throw invalid();
  const entries = SHIPPED_FILES.map(async (name) => [name, await extract(`deploy/${name}`)]);
  const { version } = manifest;
  const prefix = `/opt/cairn-releases/${version}-${digest.slice(0, 12)}`;
  return { path, version, prefix, files: Object.fromEntries(await Promise.all(entries)) };
}

export const INSTALL_LINK = '/opt/cairn';
const EXECUTABLE = 'packages/cli/bin/cairn.js';
/** Runs the selected package on a machine. */
export const REMOTE_CLI = `node ${INSTALL_LINK}/${EXECUTABLE}`;

export const rootOf = (prefix: string): string => `${prefix}/lib/node_modules/@cairn/cli`;

/** Installs the package without selecting it. */
export async function installPackage(machine: Host, { path, prefix }: Package, observer: Observer) {
  const tarball = `${prefix}.upload/cairn-cli.tgz`;
  await upload(machine, path, tarball, observer);
  const [next, root] = [quote(`${prefix}.new`), quote(rootOf(`${prefix}.new`))];
  const script = `if [ ! -d ${quote(prefix)} ]; then
  rm -rf ${next}
  # --prefix also moves the global configuration, which may name a mirror or a proxy.
  config=$(npm config get globalconfig)
  output=$(npm install --global --globalconfig "$config" --prefix ${next} --no-audit --no-fund ${quote(tarball)} 2>&1) ||
    fail "npm could not install the package: $(echo "$output" | grep -v 'log of this run' | head -n 4 | cut -c 1-200)
Check its registry and the free space in /opt, and repeat this command."
  # An orderer needs the native database module, which npm does not load.
  output=$(cd ${root} && node -e 'require("lmdb")' 2>&1) || fail "The package cannot load LMDB: $(echo "$output" | grep Error)"
  sync -f ${next}; mv -T ${next} ${quote(prefix)}
fi
rm -rf ${quote(`${prefix}.upload`)}
`;
  await runScript(machine, script, { signal: observer.signal });
}

/** A checkout in place of the link is moved aside, because it may hold the operator's files. */
export const selectPackageCommands = ({ prefix }: Package): string => `
if [ -d ${INSTALL_LINK} ] && [ ! -L ${INSTALL_LINK} ]; then mv -T ${INSTALL_LINK} ${INSTALL_LINK}.checkout; fi
ln -sfT ${quote(rootOf(prefix))} ${INSTALL_LINK}.new; mv -T ${INSTALL_LINK}.new ${INSTALL_LINK}; sync /opt
mkdir -p /usr/local/bin; ln -sfT ${INSTALL_LINK}/${EXECUTABLE} /usr/local/bin/cairn
`;

/** Only the same release and two consecutive releases can run in one cluster. */
export function canRunTogether(one: string, other: string): boolean {
  const [[oneMajor, oneMinor], [otherMajor, otherMinor]] = [one, other].map((version) =>
    version.split('.').map(Number),
  ) as [number[], number[]];
  return oneMajor !== otherMajor || Math.abs(oneMinor! - otherMinor!) <= 1;
}
