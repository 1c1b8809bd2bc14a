/** Prints the findings of `cairn doctor` as they arrive, and summarizes them. */
import { exitCodes } from '@cairn/platform';
import { formatCount } from '@cairn/toolkit';
import { withTypedCommands } from '../framework/typed-commands.ts';
import { tick } from '../terminal/present.ts';
import { paint, type Terminal } from '../terminal/terminal.ts';
import { type CollapsedFinding, collapseSimilar, type Finding, isProblem } from './finding.ts';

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

export async function reportFindings(
  groups: AsyncIterable<readonly Finding[]>,
  terminal: Terminal,
  isJson: boolean,
) {
  const findings: Finding[] = [];
  const shown: Finding[] = [];
  for await (const group of groups) {
    findings.push(...group);
    const lines = collapseSimilar(group);
    shown.push(...lines);
    // Print immediately, because later checks can take seconds.
    for (const line of isJson ? [] : lines)
      terminal.print(withTypedCommands(terminal, lineOf(line)));
  }
  const ok = !findings.some(isProblem);
  const exitCode = ok ? exitCodes.done : exitCodes.rejected;
  return { json: { ok, findings }, text: summaryOf(shown), exitCode };
}
