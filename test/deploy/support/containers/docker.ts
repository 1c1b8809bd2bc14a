/** A stand-in for the manual's `docker compose` commands, which reads ./compose.yaml. */
import { existsSync, mkdtempSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { composeServices } from '../compose.ts';
import {
  commandFor,
  image,
  imageRoot,
  type Mount,
  shell,
  start,
  stop,
  updateNats,
} from './runtime.ts';

const services = composeServices('compose.yaml');
const args = process.argv.slice(2);
const at = args.findIndex((word) => word in services);
const [name = '', ...words] = args.slice(at);
const service = services[name]!;
const flag = { type: 'boolean' } as const;
const { values, positionals } = parseArgs({
  args: args.slice(0, at),
  allowPositionals: true,
  options: {
    rm: flag,
    detach: flag,
    'no-deps': flag,
    'no-tty': { ...flag, short: 'T' },
    entrypoint: { type: 'string' },
    volume: { type: 'string', multiple: true, default: [] },
  },
});

/** As in Docker, a new volume starts as a copy of its mount point in the image. */
function prepareMount(text: string): Mount {
  const [from = '', target = '', mode] = text.split(':');
  const isVolume = !from.includes('/');
  const source = isVolume ? `/mnt/volume-${from}` : resolve(from);
  if (isVolume && !existsSync(source)) shell(`cp -a ${imageRoot}${target} ${source}`);
  return { source, target, isReadOnly: mode === 'ro' };
}

function prepareTmpfs(target: string): Mount {
  const source = mkdtempSync('/mnt/tmpfs-');
  shell(`chmod 1777 ${source}`);
  return { source, target, isReadOnly: false };
}

function prepareContainer(): string {
  const { command = [], environment = {}, volumes = [], tmpfs = [] } = service;
  const entrypoint = values.entrypoint === undefined ? image.Entrypoint : [values.entrypoint];
  return commandFor({
    command: [...entrypoint, ...(words.length > 0 ? words : command)],
    environment,
    user: image.User,
    isRootReadOnly: service.read_only === true,
    mounts: [...[...volumes, ...values.volume].map(prepareMount), ...tmpfs.map(prepareTmpfs)],
  });
}

const action = positionals.join(' ');
const isReload = action === 'compose exec' && words.join(' ') === 'kill -HUP 1';
if (name.startsWith('nats') && (isReload || action === 'compose up')) {
  updateNats('/mnt/volume-nats-users/users.conf');
} else if (action === 'compose run') shell(prepareContainer());
else if (action === 'compose up') start(name, `exec ${prepareContainer()}`);
else if (action === 'compose stop') stop(name);
else throw new Error(`The stand-in does not support "docker ${args.join(' ')}".`);
