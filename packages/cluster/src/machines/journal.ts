/** Finds the reason for a service's failure in the journal, where systemd's own lines follow it. */
import { parseJson } from '@cairn/transport';
import { z } from 'zod';
import { lastLinesOf, quote } from './ssh.ts';

const ENTRIES_MAX = 300;
const LINES_MAX = 4;
const LINE_LENGTH_MAX = 600;
/** The number that an orderer's log gives to the level "error". */
const ERROR_LEVEL = 50;

/** Returns a command that prints the input of `findFailureReason`. */
export const journalCommand = (unit: string): string =>
  `{ journalctl --sync; journalctl --no-pager --quiet --all --boot -o json -n ${ENTRIES_MAX} -u ${quote(unit)}; } 2>/dev/null`;

const entrySchema = z.object({
  // The journal writes a message with control characters as bytes.
  MESSAGE: z.union([z.string(), z.array(z.number()).transform((it) => `${Buffer.from(it)}`)]),
  _PID: z.string().optional(),
  _SYSTEMD_INVOCATION_ID: z.string().optional(),
  INVOCATION_ID: z.string().optional(),
  UNIT_RESULT: z.string().optional(),
});

type Entry = z.output<typeof entrySchema>;

const logLineSchema = z.object({ level: z.number(), msg: z.string() });

const runOf = (entry: Entry) => entry.INVOCATION_ID ?? entry._SYSTEMD_INVOCATION_ID;
const isFromSystemd = ({ _PID }: Entry): boolean => _PID === '1';

/** Drops routine log lines, and the stack trace that Node.js prints after an exception. */
function significantPartOf(line: string): string[] {
  const logged = logLineSchema.safeParse(parseJson(line)).data;
  if (logged !== undefined) return logged.level >= ERROR_LEVEL ? [logged.msg] : [];
  if (/^\s*(?:at |Node\.js v\d|$)|\[(?:INF|WRN|DBG|TRC)\]/.test(line)) return [];
  return [line.replace(/^\[\d+\] [\d/]+ [\d:.]+ \[\w+\] /, '')];
}

/** Returns the last words of the latest run that failed, or systemd's if the service printed none. */
export function findFailureReason(journal: string): string {
  const entries = journal
    .split('\n')
    .flatMap((line) => entrySchema.safeParse(parseJson(line)).data ?? []);
  // systemd may already have started the next attempt.
  const last = entries.findLast((it) => it.UNIT_RESULT !== undefined) ?? entries.at(-1);
  if (last === undefined) return 'Its journal is empty.';
  // The output of a process that exits immediately can lack the id of its run.
  const run = entries
    .slice(entries.findIndex((it) => runOf(it) === runOf(last)))
    .filter((it) => runOf(it) === undefined || runOf(it) === runOf(last));
  const own = run.filter((it) => !isFromSystemd(it)).flatMap((it) => significantPartOf(it.MESSAGE));
  // Node.js surrounds an exception with source code and with the error's properties.
  const exception = own.findLast((line) => /^\w*Error(?: \[\w+\])?: /.test(line));
  const lines = own.length > 0 ? own : run.filter(isFromSystemd).map((it) => it.MESSAGE);
  const reason = exception === undefined ? lines.slice(-LINES_MAX) : [exception];
  return lastLinesOf(reason.map((line) => line.slice(0, LINE_LENGTH_MAX)).join('\n'));
}
