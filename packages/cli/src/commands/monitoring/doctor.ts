/** `cairn doctor`: checks an installation without changing anything. */

import { exitCodes } from '@cairn/platform';
import { formatCount } from '@cairn/toolkit';
import { z } from 'zod';
import { examine } from '../../doctor/examine.ts';
import {
  type CollapsedFinding,
  collapseSimilar,
  type Finding,
  isProblem,
} from '../../doctor/finding.ts';
import { defineCommand } from '../../framework/command.ts';
import { connectionOptions, optionalText, setting } from '../../framework/options.ts';
import { withTypedCommands } from '../../framework/typed-commands.ts';
import { tick } from '../../terminal/present.ts';
import { paint } from '../../terminal/terminal.ts';

const NAMES_SHOWN_MAX = 5;

const marks = { ok: tick, warning: paint('yellow', '!'), problem: paint('red', '✗') };

function lineOf({ check, subject, state, message, remedy, others }: CollapsedFinding): string {
  const lines = [`${marks[state]} ${paint('bold', check)} ${subject}: ${message}`];
  if (remedy !== null) lines.push(`    ${remedy}`);
  if (others.length > 0) {
    const names = others.slice(0, NAMES_SHOWN_MAX).join('; ');
    const rest = others.length > NAMES_SHOWN_MAX ? ', ...' : '';
    lines.push(`    ${others.length} more like this: ${names}${rest}`);
  }
  return lines.join('\n');
}

function summaryOf(findings: readonly Finding[]): string {
  const problems = findings.filter(isProblem).length;
  const warnings = findings.filter(({ state }) => state === 'warning').length;
  if (problems + warnings === 0) return 'No problems found.';
  return `${formatCount(problems, 'problem')}, ${formatCount(warnings, 'warning')}.`;
}

export const doctorCommand = defineCommand({
  name: 'doctor',
  summary: 'Diagnose an installation and suggest fixes',
  examples: {
    'cairn doctor': 'check the local cluster: machine, files, data, ports, NATS, channels, clocks',
    'cairn doctor --config /etc/cairn/orderers/orderer1.yaml':
      'check one orderer, whether or not it is running',
    'cairn doctor --json': 'print one object per finding; the exit code is 1 if there is a problem',
  },
  schema: z.object({
    config: setting(
      optionalText,
      'Check only the orderer with this YAML file; default: the local cluster',
      { valueName: 'FILE' },
    ),
    ...connectionOptions,
  }),
  run: async (input, session) => {
    const { terminal } = session;
    const findings: Finding[] = [];
    const shown: Finding[] = [];
    for await (const group of examine(input, session)) {
      findings.push(...group);
      const lines = collapseSimilar(group);
      shown.push(...lines);
      // Print immediately, because later checks can take seconds.
      for (const line of input.json ? [] : lines)
        terminal.print(withTypedCommands(terminal, lineOf(line)));
    }
    const ok = !findings.some(isProblem);
    const exitCode = ok ? exitCodes.done : exitCodes.rejected;
    return { json: { ok, findings }, text: summaryOf(shown), exitCode };
  },
});
