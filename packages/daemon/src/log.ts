/**
 * Writes pino JSON log lines with the fields `node`, `channel` and `term`. Raft messages use the
 * wording of etcd's Raft library.
 *
 * Lines are batched and written without blocking the event loop, and `flush` writes the remainder
 * before the process exits. A full log disk drops lines, but does not stop the orderer.
 */

import type { Logger } from '@cairn/orderer';
import { StartError } from '@cairn/orderer/errors';
import pino from 'pino';
import type { OrdererConfig } from './config.ts';
import { type LogFile, openLogFile, standardOutput } from './log-file.ts';

export type LogLevel = OrdererConfig['log']['level'];

export interface ProcessLog {
  /** Returns the logger of a channel, or the process logger for null. */
  channelLog(channel: string | null): Logger;
  /** The level of all loggers, including those that already exist. */
  level: LogLevel;
  /** Reopens the log file by name, after an external rotation. */
  reopen(): void;
  flush(): void;
}

/** Lines are batched because every write wakes the event loop, and each block logs two lines. */
const BATCH_DELAY_MS = 100;
const BATCH_LENGTH_MAX = 16 * 1024;
/** pino starts every line with its level, as in `{"level":30`. Level 40 is a warning. */
const LEVEL_OFFSET = '{"level":'.length;
const WARNING_LEVEL_DIGIT = '4';

/** Throws `BAD_CONFIGURATION` if the log file cannot be opened. */
export function createLog(config: Pick<OrdererConfig, 'name' | 'log'>): ProcessLog {
  const { level, file, fileBytesMax = Number.POSITIVE_INFINITY } = config.log;
  const destination = file === undefined ? standardOutput() : openOrFail(file, fileBytesMax);
  let waiting = '';
  const writeBatch = (): void => {
    process.off('exit', flush);
    if (waiting !== '') destination.write(waiting);
    waiting = '';
  };
  const flush = (): void => {
    writeBatch();
    destination.flush();
  };
  const write = (line: string): void => {
    if (waiting === '') {
      process.on('exit', flush);
      setTimeout(writeBatch, BATCH_DELAY_MS).unref();
    }
    waiting += line;
    // Warnings and errors are written immediately, because they may explain an imminent crash.
    if (line.charAt(LEVEL_OFFSET) >= WARNING_LEVEL_DIGIT || waiting.length >= BATCH_LENGTH_MAX)
      writeBatch();
  };
  const root = pino({ level, base: { node: config.name } }, { write });
  return {
    // A child inherits the level from the root, so no registry has to keep the children.
    channelLog: (channel) => (channel === null ? root : root.child({ channel })),
    get level() {
      return root.level as LogLevel;
    },
    set level(next: LogLevel) {
      root.level = next;
    },
    reopen() {
      writeBatch();
      try {
        destination.reopen();
        root.info('Log file reopened');
      } catch (error) {
        root.warn(`Log file not reopened: ${(error as Error).message}`);
      }
    },
    flush,
  };
}

function openOrFail(file: string, bytesMax: number): LogFile {
  try {
    return openLogFile(file, bytesMax);
  } catch (cause) {
    const message = `The log file ${file} cannot be opened for writing: correct "log.file" (CAIRN_LOG_FILE).`;
    throw new StartError('BAD_CONFIGURATION', message, { cause });
  }
}
