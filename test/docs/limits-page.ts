/**
 * `docs/reference/limits.md`: the fixed numbers, as the code has them.
 *
 * A row is an exported constant: its value from the module, its meaning from here, where people read it. A constant that
 * is renamed or gone makes the page fail, not silently wrong.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { checkout, isBuilt } from './checkout.ts';
import { code, generatedNote, table } from './markdown.ts';

interface LimitSource {
  /** Below `packages/`, without `src/` and `.ts`. */
  readonly file: readonly [room: string, name: string];
  readonly limits: readonly (readonly [constant: string, meaning: string])[];
}

interface Section {
  readonly title: string;
  readonly introduction: string;
  readonly sources: readonly LimitSource[];
}

const sections: readonly Section[] = [
  {
    title: 'Format',
    introduction: 'These limits never change, because every verifier of a block relies on them.',
    sources: [
      {
        file: ['ledger', 'limits'],
        limits: [
          [
            'BLOCK_BYTES_MAX',
            "A whole block; it fits into one NATS message of the server's default size.",
          ],
          ['BODY_BYTES_MAX', 'The transactions of a block with their lengths.'],
          ['TRANSACTION_BYTES_MAX', 'One encoded transaction, whatever the channel allows.'],
          ['TRANSACTIONS_MAX', 'Transactions in a block.'],
          ['ID_BYTES_MAX', 'A transaction id, printable ASCII without spaces.'],
          ['CONFIG_BYTES_MAX', 'The configuration document of a channel.'],
          ['HEADER_BYTES', 'A block header, exactly.'],
          ['SIGNATURE_BYTES', 'A signature, exactly.'],
        ],
      },
    ],
  },
  {
    title: 'Requests',
    introduction:
      'These limits are fixed. [Configuration](configuration.md) lists the adjustable ones under `limits`.',
    sources: [
      {
        file: ['transport', 'bus/arrival-gate'],
        limits: [
          ['REPLY_SUBJECT_BYTES_MAX', 'A reply subject; a message with a longer one is dropped.'],
          ['HEADER_BLOCK_BYTES_MAX', 'The headers of a message; more are refused with BAD_HEADER.'],
        ],
      },
      {
        file: ['transport', 'bus/services'],
        limits: [
          ['REQUEST_BYTES_MAX', 'The payload of a request other than those below and submissions.'],
        ],
      },
      {
        file: ['orderer', 'endpoints/channel-endpoints'],
        limits: [['CONFIGURE_BYTES_MAX', 'The payload of configure: settings with signatures.']],
      },
      {
        file: ['orderer', 'endpoints/orderer-endpoints'],
        limits: [['JOIN_BYTES_MAX', 'The payload of join: block 0 of a channel.']],
      },
      {
        file: ['transport', 'protocol/batch-frame'],
        limits: [
          [
            'BATCH_TRANSACTIONS_MAX',
            'Transactions in a batch frame; more are refused with BATCH_TOO_LARGE.',
          ],
          ['BATCH_BYTES_MAX', 'A batch frame.'],
        ],
      },
      {
        file: ['transport', 'protocol/request-headers'],
        limits: [
          ['TIMEOUT_MS_DEFAULT', 'Deadline of a submission without the header Cairn-Timeout-Ms.'],
          ['TIMEOUT_MS_MAX', 'The longest deadline; a longer one is shortened to it.'],
          [
            'WAIT_MS_DEFAULT',
            'Default waiting time of a read for the next blocks (Cairn-Wait-Ms).',
          ],
          ['WAIT_MS_MAX', 'The longest such waiting time.'],
        ],
      },
      {
        file: ['orderer', 'blocks/visible'],
        limits: [
          ['NEAR_BLOCKS', 'A read waits only for block numbers below height + this limit.'],
          ['WAITING_READS_MAX', 'Waiting reads of a channel; more are refused with OVERLOADED.'],
        ],
      },
      {
        file: ['orderer', 'endpoints/deliver'],
        limits: [
          ['UNACKNOWLEDGED_MESSAGES_MAX', 'Unacknowledged blocks of a stream.'],
          [
            'UNACKNOWLEDGED_OF_USER_MAX',
            'The same in all streams of a user; each may have one in any case.',
          ],
          ['UNACKNOWLEDGED_BYTES_MAX', 'Unacknowledged bytes of a stream.'],
          ['HEARTBEAT_MS', 'Interval of heartbeats on a stream without new blocks.'],
          ['GIVE_UP_MS', 'A stream without acknowledgements ends after this time.'],
        ],
      },
      {
        file: ['gateway', 'callers'],
        limits: [
          ['CONNECTIONS_MAX', 'Connections of an HTTP listener; one address has at most half.'],
          ['REQUESTS_MAX', 'HTTP requests in progress; one address has at most half.'],
          [
            'MEMORY_BYTES_MAX',
            'Bytes of HTTP bodies in progress and unread responses; one address has at most half.',
          ],
          ['PIPELINED_MAX', 'Unanswered requests per HTTP connection; more close it.'],
        ],
      },
      {
        file: ['orderer', 'endpoints/request-slices'],
        limits: [
          ['WAITING_REQUESTS_MAX', 'Requests waiting to be handled; users have equal shares.'],
          ['WAITING_REQUEST_BYTES_MAX', 'Memory of these requests; users have equal shares.'],
        ],
      },
      {
        file: ['client', 'limits'],
        limits: [['TIMEOUT_MS_DEFAULT', 'Default timeout of a call of the client library.']],
      },
    ],
  },
  {
    title: 'Data file',
    introduction:
      'The disk normally limits the data file. The file also cannot outgrow its memory map or the largest file that its file system supports. `cairn_store_file_limit_bytes` reports the smaller of these two limits, and `CairnDataFileNearLimit` fires at 80% of it.',
    sources: [
      {
        file: ['store', 'size-limit'],
        limits: [
          [
            'MAP_SIZE_FACTOR',
            'Size of the memory map, as a multiple of the size of the file system at startup. The map is smaller if it would take more than half of the free address space (see `ulimit -v`).',
          ],
          ['MAP_BYTES_MIN', 'Size of the memory map on a small file system.'],
          ['EXT4_FILE_BYTES_MAX', 'Largest data file on ext4 with 4 KiB blocks.'],
        ],
      },
      {
        file: ['store', 'startup-check'],
        limits: [
          [
            'ALWAYS_CHECKED_TREE_BYTES',
            'B-trees up to this size are checked on every start, and larger ones only after a crash.',
          ],
          [
            'ALWAYS_CHECKED_VALUE_BYTES',
            'Large records up to this total size have their page headers checked with the B-trees. Above it, the headers are checked only after a repeated crash.',
          ],
          [
            'REPEATED_CRASH_MS',
            'A crash within this time after a crash recovery counts as repeated.',
          ],
        ],
      },
      {
        file: ['orderer', 'peers/repairs'],
        limits: [
          [
            'SCRUB_BYTES_PER_TICK_MAX',
            'Bytes that the scrub reads per 100 ms. If that rate is too low for the data file, one pass takes longer than a day.',
          ],
        ],
      },
    ],
  },
];

const introduction = `# Limits

A request that exceeds a limit is refused with an error code, never truncated.

`;

function readable(name: string, value: number): string {
  if (name.includes('_MS')) return value % 1000 === 0 ? `${value / 1000} s` : `${value} ms`;
  if (!name.includes('BYTES')) return `${value}`;
  if (value % 1024 ** 4 === 0) return `${value / 1024 ** 4} TiB`;
  if (value % 1_048_576 === 0) return `${value / 1_048_576} MiB`;
  return value % 1024 === 0 ? `${value / 1024} KiB` : `${value} bytes`;
}

async function rowsOf({ file: [room, name], limits }: LimitSource): Promise<string[][]> {
  const built = isBuilt ? ['dist', `${name}.js`] : ['src', `${name}.ts`];
  const url = pathToFileURL(join(checkout, 'packages', room, ...built)).href;
  const values: Readonly<Record<string, unknown>> = await import(/* @vite-ignore */ url);
  return limits.map(([constant, meaning]) => {
    const value = values[constant];
    if (typeof value !== 'number') throw new Error(`${room}/${name} has no number ${constant}`);
    return [meaning, readable(constant, value), `${code(constant)} (${room})`];
  });
}

async function sectionText({ title, introduction: text, sources }: Section): Promise<string> {
  const rows = (await Promise.all(sources.map(rowsOf))).flat();
  return `## ${title}\n\n${text}\n\n${table(['limit', 'value', 'constant'], rows)}`;
}

export async function limitsPage(): Promise<string> {
  const texts = await Promise.all(sections.map(sectionText));
  return `${generatedNote("the packages' constants")}${introduction}${texts.join('\n')}`;
}
