/** `cairn doctor`: checks an installation without changing anything. */

import { z } from 'zod';
import { examine } from '../../doctor/examine.ts';
import { reportFindings } from '../../doctor/report.ts';
import { defineCommand } from '../../framework/command.ts';
import { connectionOptions, optionalText, setting } from '../../framework/options.ts';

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
  run: (input, session) => reportFindings(examine(input, session), session.terminal, input.json),
});
