/** Draws the steps of a sequence from its seed. The functions are pure. */
import { sfc32 } from '../../support/sfc32.ts';

const STEPS_PER_SEQUENCE = 8;

export const HOSTS = ['ledger1', 'ledger2', 'ledger3'] as const;
export type Host = (typeof HOSTS)[number];

/** An empty machine that is no part of the cluster. */
export const STRANGER = 'stranger';

export const ordererOf = (host: Host): string => host.replace('ledger', 'orderer');

const USER_ACTION_WEIGHTS = {
  'add a login': 7,
  'revoke a login': 7,
  'add a token': 6,
  'revoke a token': 6,
};

/** Actions that restart services are rarer, as they are for an operator, and take much longer. */
export const ACTION_WEIGHTS = {
  ...USER_ACTION_WEIGHTS,
  'renew the HTTPS certificate': 4,
  'add a channel': 3,
  'change a setting of one orderer': 3,
  'change a setting of all orderers': 2,
  'upgrade the package': 1,
  'roll back the package': 1,
  'renew the NATS certificates': 1,
};

export const DAMAGE_WEIGHTS = {
  'a merge marker in users.conf': 2,
  'a truncated users.conf': 1,
  'a truncated http-users.json': 1,
  'https.pem without its key': 1,
  'https.pem with another key': 1,
  'a truncated ca.pem': 1,
  'a truncated login of an orderer': 1,
  'a truncated package': 1,
  'a merge marker in the file of an orderer': 1,
  'a misspelled setting': 1,
  'a comment after a setting': 1,
};

export const MISTAKE_WEIGHTS = {
  'no mistake': 16,
  'an outdated copy': 5,
  'an outdated copy that retries an upgrade': 1,
  'two simultaneous copies': 6,
  ...DAMAGE_WEIGHTS,
  'a wrong port in the routes': 1,
  'a mistyped host': 2,
  'a host that leads to another orderer': 2,
  'the host of an empty machine': 1,
  'a replacement of a running orderer': 2,
  'a machine that is off': 7,
  'Ctrl-C': 4,
  'a killed command': 3,
  'a killed command whose ssh survives': 3,
};

export type Action = keyof typeof ACTION_WEIGHTS;
export type Damage = keyof typeof DAMAGE_WEIGHTS;
export type Mistake = keyof typeof MISTAKE_WEIGHTS;

export interface Step {
  /** Unique among all sequences, and valid in the name of a user or a channel. */
  readonly id: string;
  readonly action: Action;
  readonly mistake: Mistake;
  /** The machine that the action or the mistake concerns, if it concerns only one. */
  readonly host: Host;
  /** The change that a second administrator makes in another copy of the cluster directory. */
  readonly rivalAction: Action;
  /** From 0 to 1: when the command is interrupted, or when the second administrator deploys. */
  readonly timing: number;
}

/** These actions send no file of the directory, so a copy from before them still matches the machines. */
const SENDS_NO_FILE: readonly Action[] = ['add a channel', 'renew the NATS certificates'];

const needsNewFiles = (mistake: Mistake): boolean => /\bcop(?:y|ies)\b/.test(mistake);

export function planSequence(seed: number): Step[] {
  const next = sfc32(seed, 0);
  const draw = <Name extends string>(weights: Readonly<Record<Name, number>>): Name => {
    const lots = (Object.keys(weights) as Name[]).flatMap((name) =>
      Array<Name>(weights[name]).fill(name),
    );
    return lots[next() % lots.length]!;
  };
  return Array.from({ length: STEPS_PER_SEQUENCE }, (_, at) => {
    const mistake = draw(MISTAKE_WEIGHTS);
    let action = draw(ACTION_WEIGHTS);
    while (needsNewFiles(mistake) && SENDS_NO_FILE.includes(action)) action = draw(ACTION_WEIGHTS);
    return {
      id: `s${seed}-${at + 1}`,
      action,
      mistake,
      host: HOSTS[next() % HOSTS.length]!,
      rivalAction: draw(USER_ACTION_WEIGHTS),
      timing: (next() % 1_000) / 1_000,
    };
  });
}
