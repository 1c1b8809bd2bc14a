/** Turns a machine's plan into the script that writes its files. The script restarts nothing. */
import { markerOf } from './inspect.ts';
import { SYSUSERS_PATH } from './layout.ts';
import { selectPackageCommands } from './package.ts';
import type { MachinePlan } from './plan.ts';
import { reloadCommands } from './reload.ts';
import {
  generateSeedCommands,
  reportKeyCommands,
  seedPathOf,
  unlessSeedExists,
} from './signing-seed.ts';
import { quote } from './ssh.ts';
import { PRIVATE, writeCommands } from './transfer.ts';

/** Unless `isComplete` is set, the script omits the seed, the package and the record of restarts. */
export function writeScript(plan: MachinePlan, isComplete: boolean, certificate: string): string {
  const { target, facts, files, release, seed } = plan;
  const { name } = target;
  const effects = plan.effects.filter((effect) => isComplete || effect === 'reload');
  const lines = [
    'install -d /etc/cairn; [ -d /etc/cairn/keys ] || install -d -m 700 /etc/cairn/keys',
    ...effects.map((effect) => `touch ${markerOf(effect)}`),
  ];
  if (isComplete && target.runsNats && facts.hasOtherNats) lines.push('systemctl stop nats-server');
  for (const { path, content, ...attributes } of files) {
    lines.push(
      content === null ? `rm -f ${quote(path)}` : writeCommands(path, content, attributes),
    );
    if (path === SYSUSERS_PATH) lines.push(`systemd-sysusers ${SYSUSERS_PATH} 2>/dev/null`);
  }
  if (isComplete && seed !== null) {
    const write =
      seed === 'generate'
        ? generateSeedCommands(name)
        : writeCommands(seedPathOf(name), `${seed.text}\n`, PRIVATE);
    lines.push(unlessSeedExists(name, write), reportKeyCommands(name));
  }
  lines.push(certificate);
  if (isComplete && release !== null) lines.push(selectPackageCommands(release));
  const hasUnits = files.some(({ path }) => path.endsWith('.service'));
  if (hasUnits || facts.pending.length > 0 || plan.starts.length > 0)
    lines.push('systemctl daemon-reload');
  if (effects.includes('reload')) lines.push(reloadCommands(plan.effects.includes('nats')));
  return `${lines.join('\n')}\n`;
}
