/**
 * A real container engine for `docker compose`: Docker if `dockerd` is installed, and otherwise Podman.
 *
 * The engine is private to the test. It has its own storage and network, so it cannot touch the host's
 * images, volumes or ports, and it cannot pull. The images of NATS and Prometheus are therefore
 * substitutes that contain the host's programs, and Grafana's only sleeps. When the test exits for any
 * reason, the engine and its containers exit too. See engine.sh for the details.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { checkout } from '../../docs/checkout.ts';
import { makeGuardedDirectory } from '../../support/guarded-directory.ts';
import { findNatsServer } from '../../support/nats-server.ts';
import { dockerCompose, hasProgram } from '../../support/programs.ts';
import { type Ended, SCRIPT_TIMEOUT_S } from './machines.ts';

export interface Engine {
  readonly name: string;
  /** Runs shell commands in the empty directory /mnt. Variables do not persist between calls. */
  run(script: string): Promise<Ended>;
  close(): Promise<void>;
}

const NAMESPACES = ['--net', '--mount', '--pid'];
const engineScript = join(checkout, 'test', 'deploy', 'support', 'engine.sh');

const hasDocker = (): boolean => spawnSync('dockerd', ['--version']).status === 0;

export function canStartEngine(): boolean {
  if (spawnSync('unshare', [...NAMESPACES, '--fork', 'true']).status !== 0) return false;
  const programs = ['docker-compose', 'busybox', 'Prometheus', 'curl', 'ss'] as const;
  return programs.every(hasProgram) && (hasDocker() || hasProgram('podman'));
}

export async function startEngine(): Promise<Engine> {
  const directory = makeGuardedDirectory('cairn-engine-');
  // Nothing else is inherited, so that no command can find the host's engine or a proxy.
  const env = {
    PATH: process.env.PATH,
    HOME: directory.path,
    WORK: directory.path,
    CHECKOUT: checkout,
    COMPOSE: dockerCompose,
    ENGINE: hasDocker() ? 'docker' : 'podman',
    NATS_SERVER: findNatsServer(),
  };
  const parameters = [...NAMESPACES, '--fork', '--kill-child', engineScript, 'serve'];
  const server = spawn('unshare', parameters, { detached: true, env });
  const [errors, exited] = [text(server.stderr), once(server, 'close')];
  const line = once(createInterface(server.stdout), 'line').then(([first]) => `${first}`);
  const pid = await Promise.race([line, exited.then(() => null)]);
  if (pid === null) throw new Error(`${env.ENGINE} did not start: ${await errors}`);

  return {
    name: env.ENGINE,
    run: async (script) => {
      const command = [engineScript, 'run', `${SCRIPT_TIMEOUT_S}`, `exec 2>&1\n${script}`];
      const shell = spawn('nsenter', ['--target', pid, ...NAMESPACES, ...command], {
        env,
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      const [output, [code]] = await Promise.all([text(shell.stdout), once(shell, 'close')]);
      return { exitCode: code ?? -1, output };
    },
    close: async () => {
      server.stdin.end();
      await exited;
      await directory.remove();
    },
  };
}
