/** Checks every option of every command in every mode, from the commands' own declarations. */
import { readFileSync } from 'node:fs';
import { encodeKey } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { isIgnoredSinceRelease, OVERRIDABLE_SETTINGS } from '../../src/compat/released-flags.ts';
import type { Option, RawValues } from '../../src/framework/command.ts';
import { labelOf, modeOf, selectorsOf } from '../../src/framework/modes.ts';
import { baselineOf, baselines, evidenceOf, modes, parse, wordsOf } from './command-probes.ts';

const fill = (word: string): string =>
  word.replace(/\{(busy|closed)\}/, '9').replace('{http}', 'http://a');
const SAMPLES = [
  'sample',
  'http://a',
  'a:1',
  '1d',
  'data',
  'csv',
  'skip',
  'debug',
  'show',
  'oldest',
  `0:${'0'.repeat(64)}`,
  '0'.repeat(64),
  `acme-till=${encodeKey(new Uint8Array(32))}`,
];

const samples = new Map<Option, unknown>();

describe.each(modes.map((mode) => [mode.name, mode] as const))('cairn %s', (name, mode) => {
  const { command, used } = mode;
  let parsed: RawValues | undefined;
  const baseline = (): RawValues => {
    parsed ??= parse(baselineOf(mode).map(fill)).values;
    return parsed;
  };

  /** Returns a value that passes the option's own validation. */
  function sampleOf(option: Option): unknown {
    const isValid = (value: unknown): boolean => {
      try {
        return command.check({ ...baseline(), [option.key]: value }, []) !== null;
      } catch {
        return false;
      }
    };
    const text = option.variadic ? [['sample']] : SAMPLES;
    const candidates = { boolean: [true], number: [1, 1000], text }[option.kind];
    if (!samples.has(option)) samples.set(option, candidates.find(isValid));
    return samples.get(option);
  }

  test('has evidence of an effect for every option that it uses', () => {
    expect(baselines[name], 'Add a baseline to command-probes.ts.').toBeDefined();
    const { input, warnings } = command.check(baseline(), Object.keys(baseline()));
    expect([modeOf(command, input), warnings]).toEqual([mode.mode, []]);
    for (const option of used) {
      const [label, evidence] = [labelOf(option), evidenceOf(mode, option)];
      expect(evidence, `Add a probe for ${label} to command-probes.ts.`).toBeDefined();
      if (typeof evidence !== 'object') continue;
      if ('inBaseline' in evidence) expect(baseline(), label).toHaveProperty(option.key);
      if (!('testedIn' in evidence)) continue;
      const text = readFileSync(
        new URL(`../../../../${evidence.testedIn}`, import.meta.url),
        'utf8',
      );
      const spellings = option.positional ? [command.name] : [label, `'-${option.alias}'`];
      expect(
        spellings.some((each) => text.includes(each)),
        `${label} in ${evidence.testedIn}`,
      ).toBe(true);
    }
  });

  test('rejects the options of other modes, or warns if release 0.7 ignored them harmlessly', () => {
    for (const option of command.options.filter((each) => !used.includes(each))) {
      if (option.key === 'action') continue;
      const sample = sampleOf(option);
      expect(sample, `Add a valid value of ${labelOf(option)} to SAMPLES.`).toBeDefined();
      const values = { ...baseline(), [option.key]: sample };
      const selected = modeOf(command, command.check(values, []).input)!;
      // An option can select a more specific mode, which has to account for the entire baseline.
      const other = modes.find((each) => each.command === command && each.mode === selected)!;
      const unused = Object.keys(values).filter(
        (key) => !other.used.some((each) => each.key === key),
      );
      const check = () => command.check(values, Object.keys(values)).warnings;
      if (unused.every((key) => isIgnoredSinceRelease(command.name, selected, key))) {
        expect(check()).toHaveLength(unused.length);
      } else expect(check, labelOf(option)).toThrow('does not support');
    }
  });

  test('rejects a second value, unless the option is a setting that can be overridden', () => {
    const selectors = selectorsOf(command, mode.mode).map(({ key }) => key);
    for (const { key, flag, kind, positional, once } of used) {
      if (positional || kind === 'boolean') continue;
      const repeat = () => parse([...wordsOf(command, {}), `--${flag}=1`, `--${flag}=2`]);
      if (OVERRIDABLE_SETTINGS.includes(key) && !once) expect(`${repeat().values[key]}`).toBe('2');
      else expect(repeat, flag).toThrow('can be given only once');
      // Otherwise only the second of two things would be verified.
      if (command.name === 'verify' && selectors.includes(key)) expect(repeat, flag).toThrow();
    }
  });
});

function check(line: string, environment: Record<string, string> = {}) {
  const { command, values, typed } = parse(line.split(' '), environment);
  return command.check(values, typed);
}

test.each([
  'recover --all -c a',
  'member remove orderer1 --all -c a',
  'member remove orderer2 orderer3 -c a',
  'user remove billing --channels audit',
  'user remove billing --http',
  'status --watch --postgres x',
  'archive --to a --serve a:1 --check',
  'channel info -c a --state --policy',
  'channel freeze -c a --dry-run --out a',
  'witness --genesis a --genesis b',
  'witness --genesis a --state a --checkpoint b',
  'channel config sign -f a --sign-with a --sign-with b',
  'status --creds a --nkey b',
])('cairn %s is rejected, because one of its options would be dropped', (line) => {
  expect(() => check(line)).toThrow(/does not support|only once|cannot be combined/);
});

test('an environment variable never causes an error, and never replaces an option', () => {
  expect(check('recover --all', { CAIRN_CHANNEL: 'a' }).warnings).toEqual([]);
  expect(check('status --nkey a', { CAIRN_CREDS: 'b' }).input).not.toHaveProperty('creds');
  expect(check('config print orderer1', { CAIRN_CONFIG: 'a' }).input).not.toHaveProperty('config');
});
