/**
 * The CLI entry point. Parses the command line, runs one command, and turns any failure into a
 * one-line message and an exit code.
 */

import { localClusterDirectory } from '@cairn/client/internal';
import { ForkError } from '@cairn/client/verification';
import { clusterDirectoryAt, readClusterFile } from '@cairn/cluster';
import { deferBufferCollections } from '@cairn/daemon/engine';
import { exitCodes, makeLoopbackReachable, variableIn } from '@cairn/platform';
import { CommandError, describeFailure, saveToTempFile, unlessInterrupted } from '@cairn/toolkit';
import { CairnError } from '@cairn/transport';
import { cheatText } from './commands/cheat.ts';
import { commands, topics } from './commands/index.ts';
import { cairnVersion } from './commands/version.ts';
import { type NameKind, printResult, type Session } from './framework/command.ts';
import { parseCommandLine } from './framework/command-line.ts';
import { expandShellWord } from './framework/completion.ts';
import { adviseOnError, type ClusterChoice } from './framework/deployment.ts';
import { Effects, Interruption } from './framework/effects.ts';
import { withTypedCommands } from './framework/typed-commands.ts';
import { processTerminal, type Terminal, warningLine, withoutColor } from './terminal/terminal.ts';
import { describeUnknownVariables } from './unknown-variables.ts';

function namesForCompletion(
  { environment }: Terminal,
  kind: NameKind,
  word: string | undefined,
): readonly string[] {
  const directory = word === undefined ? environment.CAIRN_DIR : expandShellWord(word, environment);
  const path = localClusterDirectory({ ...environment, CAIRN_DIR: directory });
  const cluster = readClusterFile(clusterDirectoryAt(path));
  if (cluster === null) return [];
  return kind === 'channels' ? cluster.channels : cluster.orderers.map(({ name }) => name);
}

/** Prints an error and returns its exit code. With `json`, also writes it to standard output. */
function report(terminal: Terminal, error: unknown, json: boolean, choice: ClusterChoice): number {
  const { code, message: text, exitCode } = describeFailure(error);
  // Collapse line breaks, so that text from a server cannot forge lines of CLI output.
  const message = text.replace(/\s*\n\s*/g, ' ');
  const steps = error instanceof CommandError ? error.steps : [];
  if (json) {
    const fields = error instanceof Interruption && error.fields;
    const own = { code, message, ...(steps.length > 0 && { steps }), ...fields };
    const failure = error instanceof CairnError ? error.refusal : { error: own };
    terminal.print(JSON.stringify(failure));
  }
  const advice = adviseOnError(code, choice, terminal);
  terminal.note(advice === null ? `cairn: ${message}` : `cairn: ${message} ${advice}`);
  for (const step of steps) terminal.note(`  ${step}`);
  if (error instanceof ForkError) {
    const file = saveToTempFile(`${error.refusal.channel ?? 'fork'}.evidence`, error.evidence);
    terminal.note(
      `The evidence is in ${file}. Run "cairn verify --evidence ${file}" to see who signed both histories.`,
    );
  }
  return exitCode;
}

const usageNotes = ['"cairn --help" lists all commands.'];

const NO_COLOR_FLAG = '--no-color';

/** Removes --no-color before and after the command name, but not after "--". */
function withoutColorFlag(words: readonly string[]): readonly string[] {
  const separator = words.includes('--') ? words.indexOf('--') : words.length;
  return words.filter((word, at) => word !== NO_COLOR_FLAG || at > separator);
}

export async function run(given: readonly string[], session: Session): Promise<number> {
  const words = withoutColorFlag(given);
  const shown = words.length < given.length ? withoutColor : (text: string): string => text;
  const { terminal: own, signal } = session;
  let hasPrinted = false;
  let terminal: Terminal = {
    ...own,
    note: (line) => own.note(shown(withTypedCommands(terminal, line))),
    redraw: (text) => own.redraw(shown(text)),
    print: (line) => {
      hasPrinted = true;
      own.print(shown(line));
    },
    printBytes: (bytes) => {
      hasPrinted = true;
      own.printBytes(bytes);
    },
  };
  let json = words.includes('--json');
  let choice: ClusterChoice = {};
  const effects = new Effects();
  try {
    const names = (kind: NameKind, directory?: string) => namesForCompletion(own, kind, directory);
    // Exit with a usage error, so that a script with an empty command variable fails visibly.
    if (words.length === 0) {
      return printResult(
        terminal,
        { text: cheatText(terminal), notes: usageNotes, exitCode: exitCodes.usage },
        false,
      );
    }
    const line = { commands, topics, version: cairnVersion(), terminal, names };
    const parsed = parseCommandLine(line, words);
    if (parsed.kind === 'print') return printResult(terminal, parsed, false);
    const { command, values, typed } = parsed;
    json = values.json === true;
    choice = values;
    const { dir } = values;
    // Suggested commands inherit CAIRN_DIR, so add --dir to them only if the directory differs from
    // that variable.
    if (typeof dir === 'string' && dir !== variableIn(terminal.environment, 'CAIRN_DIR')) {
      terminal = { ...terminal, directory: dir };
    }
    for (const warning of describeUnknownVariables(terminal.environment, commands)) {
      terminal.note(warningLine(warning));
    }
    const isLongRunning = command.handlesInterrupt;
    const work = command.execute(values, { terminal, signal, isLongRunning, effects }, typed);
    // Ctrl-C aborts immediately, unless the command handles it and shuts down gracefully.
    const result = await (command.handlesInterrupt ? work : unlessInterrupted(signal, work));
    return typeof result === 'number' ? result : printResult(terminal, result, json);
  } catch (error) {
    const isInterrupted = signal.aborted && describeFailure(error).code === 'INTERRUPTED';
    const interruption = isInterrupted ? effects.report() : null;
    // The results that are already printed do not cover the writes that were still in flight.
    if (interruption !== null) return report(terminal, interruption, json, choice);
    // Do not print a JSON error after a JSON result.
    return report(terminal, error, json && !hasPrinted, choice);
  }
}

/** After Ctrl-C, the process waits only this long for a slow reader of its output. */
const INTERRUPTED_FLUSH_MS = 1_000;

/** Runs a command line, by default this process's arguments, and exits. */
export async function main(words: readonly string[] = process.argv.slice(2)): Promise<void> {
  deferBufferCollections();
  makeLoopbackReachable();
  const controller = new AbortController();
  const terminal = processTerminal();
  process.once('SIGINT', () => controller.abort());
  process.once('SIGTERM', () => controller.abort());
  const exitCode = await run(words, { terminal, signal: controller.signal });
  await new Promise((resolve) => {
    process.stdout.write('', resolve);
    const giveUp = () => setTimeout(resolve, INTERRUPTED_FLUSH_MS);
    if (controller.signal.aborted) giveUp();
    else controller.signal.addEventListener('abort', giveUp);
  });
  // Output that was cut short must not look like a success.
  process.exit(process.stdout.writableLength > 0 ? exitCodes.interrupted : exitCode);
}
