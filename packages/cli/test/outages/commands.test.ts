/** A new command cannot be added without deciding how it behaves during an outage. */
import { expect, test } from 'vitest';
import { modes } from '../inputs/command-probes.ts';
import { exemptions, rows } from './commands.ts';

test('every mode of every command has a row in the outage matrix, or an exemption', () => {
  const exempt = Object.values(exemptions).flat();
  const needed = modes.filter(
    ({ name, command }) => !exempt.includes(name) && !exempt.includes(command.name),
  );
  expect(Object.keys(rows).sort()).toEqual(needed.map(({ name }) => name).sort());
});
