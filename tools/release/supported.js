/**
 * Checks that the software pinned by the deployments still receives security fixes. `npm run
 * release` fails if it does not. Tests never use the current date, so an old checkout still passes.
 *
 *   node tools/release/supported.js                       check for today
 *   node tools/release/supported.js --today 2027-08-01    check for another date
 *
 * The dates are in tools/release/supported.json. To update an entry, consult its source, and set
 * the new version in all of its pins.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const checkout = fileURLToPath(new URL('../../', import.meta.url));
const { programs } = JSON.parse(readFileSync(new URL('supported.json', import.meta.url), 'utf8'));

/**
 * Returns a message for each program whose support ends before `today`, a date such as 2027-08-01.
 */
export function unsupported(today) {
  return programs
    .filter(({ until }) => until < today)
    .map(
      ({ name, version, until, source, pins }) =>
        `${name} ${version} has had no security fixes since ${until} (${source}). Write a newer version into ` +
        `tools/release/supported.json and ${pins.map(({ file }) => file).join(', ')}.`,
    );
}

/** Returns a message for each pinned version that differs from supported.json. */
export function differing() {
  return programs.flatMap(({ name, version, pins }) =>
    pins
      .filter(({ file, before }) => {
        const [, ...found] = readFileSync(join(checkout, file), 'utf8').split(before);
        return found.length === 0 || found.some((rest) => !/^[\d.]+/.exec(rest)?.includes(version));
      })
      .map(({ file }) => `${file} does not pin ${name} ${version}.`),
  );
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const today = new Date().toISOString().slice(0, 10);
  const { values } = parseArgs({ options: { today: { type: 'string', default: today } } });
  const problems = [...differing(), ...unsupported(values.today)];
  process.stdout.write(problems.map((problem) => `${problem}\n`).join(''));
  process.exitCode = problems.length === 0 ? 0 : 1;
}
