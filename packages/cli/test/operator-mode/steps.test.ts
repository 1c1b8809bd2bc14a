/** A command that connects to NATS cannot be added without running it in operator mode. */
import { expect, test } from 'vitest';
import { modeOf } from '../../src/framework/modes.ts';
import { modes, parse } from '../inputs/command-probes.ts';
import { exemptions, steps } from './steps.ts';

test('every mode that connects to NATS has a step in operator mode, or an exemption', () => {
  const run = steps.map(({ line }) => {
    const { command, values } = parse(line.split(' '));
    return `${command.name} ${modeOf(command, values)}`.trim();
  });
  const missing = modes
    .filter(({ name, used }) => used.some(({ key }) => key === 'creds') && !run.includes(name))
    .map(({ name }) => name);
  expect(missing.sort()).toEqual(Object.values(exemptions).flat().sort());
});
