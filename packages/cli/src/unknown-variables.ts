/**
 * Detects misspelled environment variables that would silently leave a listener without HTTPS,
 * tokens or an access log. Other unknown variables are ignored, because scripts define their own.
 */

import { ordererSettings } from '@cairn/daemon/config';
import { nearestOf } from '@cairn/platform/nearest';
import type { Command } from './framework/command.ts';

const SECURITY_VARIABLE = /^CAIRN_(HTTP|.*(TLS|SSL|CERT))/;
/** Kubernetes defines such variables for every Service, such as `cairn-https`. */
const SERVICE_LINK = /_(SERVICE|PORT)(_|$)/;

export function describeUnknownVariables(
  environment: object,
  commands: readonly Command[],
): string[] {
  const names = Object.keys(environment).filter(
    (name) => SECURITY_VARIABLE.test(name) && !SERVICE_LINK.test(name),
  );
  if (names.length === 0) return [];
  const known = [
    ...ordererSettings.map(({ variable }) => variable),
    ...commands.flatMap(({ options }) => options.flatMap(({ variables }) => variables)),
  ];
  return names
    .filter((name) => !known.includes(name))
    .map((name) => {
      const nearest = nearestOf(name, known);
      const advice = nearest === null ? 'Check its spelling.' : `Did you mean ${nearest}?`;
      return `The environment variable ${name} is unknown and has no effect. ${advice}`;
    });
}
