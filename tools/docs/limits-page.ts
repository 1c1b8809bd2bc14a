/**
 * Generates `docs/reference/limits.md` from the constants in the code.
 *
 * Each row takes its value from an exported constant, and its description from this file.
 * Generation fails if a constant is renamed or removed.
 */

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { checkout, isBuilt, packageFolders } from '../checkout.ts';
import { code, generatedNote, table } from './markdown.ts';

interface LimitSource {
  /** The path under `packages/`, without `src/` and `.ts`. */
  readonly file: readonly [packageName: string, name: string];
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
            "Maximum size of a block. A block fits in one NATS message at the server's default limit.",
          ],
          ['BODY_BYTES_MAX', 'Maximum size of a block body, including the length prefixes.'],
          [
            'TRANSACTION_BYTES_MAX',
            'Maximum size of an encoded transaction, regardless of channel settings.',
          ],
          ['TRANSACTIONS_MAX', 'Maximum number of transactions in a block.'],
          ['ID_BYTES_MAX', 'Maximum length of a transaction id (printable ASCII without spaces).'],
          ['CONFIG_BYTES_MAX', 'Maximum size of a channel configuration.'],
        ],
      },
    ],
  },
  {
    title: 'Requests',
    introduction:
      'These limits are fixed. [Configuration](configuration.md) lists the adjustable limits under `limits`.',
    sources: [
      {
        file: ['transport', 'bus/arrival-gate'],
        limits: [
          [
            'REPLY_SUBJECT_BYTES_MAX',
            'Maximum length of a reply subject. A message that exceeds it is dropped.',
          ],
          [
            'HEADER_BLOCK_BYTES_MAX',
            'Maximum size of the headers of a message. Larger headers are rejected with BAD_HEADER.',
          ],
        ],
      },
      {
        file: ['transport', 'bus/services'],
        limits: [
          [
            'REQUEST_BYTES_MAX',
            'Maximum size of a request, except for submissions, configure and join.',
          ],
        ],
      },
      {
        file: ['orderer', 'endpoints/channel-endpoints'],
        limits: [
          ['CONFIGURE_BYTES_MAX', 'Maximum size of a configure request, including its signatures.'],
        ],
      },
      {
        file: ['orderer', 'endpoints/orderer-endpoints'],
        limits: [
          ['JOIN_BYTES_MAX', 'Maximum size of a join request, which contains a genesis block.'],
        ],
      },
      {
        file: ['transport', 'protocol/batch-frame'],
        limits: [
          [
            'BATCH_TRANSACTIONS_MAX',
            'Maximum number of transactions in a batch. A larger batch is rejected with BATCH_TOO_LARGE. A JSON body can have at most ten times as many values. An atomic batch must also fit in one block of its channel.',
          ],
          ['BATCH_BYTES_MAX', 'Maximum size of a batch frame.'],
        ],
      },
      {
        file: ['transport', 'protocol/request-headers'],
        limits: [
          [
            'TIMEOUT_MS_DEFAULT',
            'Default deadline of a submission that has no Cairn-Timeout-Ms header.',
          ],
          [
            'TIMEOUT_MS_MAX',
            'Maximum deadline of a submission. A longer deadline is reduced to this value.',
          ],
          ['WAIT_MS_DEFAULT', 'Default time that a read waits for a future block (Cairn-Wait-Ms).'],
          ['WAIT_MS_MAX', 'Maximum time that a read waits for a future block.'],
        ],
      },
      {
        file: ['orderer', 'blocks/visible'],
        limits: [
          [
            'WAITABLE_BLOCKS',
            'A read waits for a block only if its number is less than the height plus this value.',
          ],
          [
            'WAITING_READS_MAX',
            'Maximum number of waiting reads per channel. Further reads are rejected with OVERLOADED.',
          ],
        ],
      },
      {
        file: ['orderer', 'resources/prefetcher'],
        limits: [
          [
            'WAITING_PREFETCHES_MAX',
            'Maximum number of reads per orderer that wait for the disk. Further reads are rejected with OVERLOADED or THROTTLED.',
          ],
          [
            'PREFETCH_WAIT_MS_MAX',
            'Time after which a read that still waits for its turn on the disk is rejected with OVERLOADED.',
          ],
        ],
      },
      {
        file: ['orderer', 'read/deliver'],
        limits: [
          ['UNACKNOWLEDGED_MESSAGES_MAX', 'Maximum number of unacknowledged messages per stream.'],
          [
            'UNACKNOWLEDGED_OF_USER_MAX',
            'Maximum number of unacknowledged messages across all streams of a user. Every stream is always allowed one.',
          ],
          ['UNACKNOWLEDGED_BYTES_MAX', 'Maximum unacknowledged data per stream.'],
          ['HEARTBEAT_MS', 'Interval between heartbeats on an idle stream.'],
          [
            'LEADERLESS_TIMEOUT_MS',
            'Time without a leader after which an orderer ends a stream that has caught up.',
          ],
          [
            'ACKNOWLEDGEMENT_TIMEOUT_MS',
            'Time after which a stream is closed if the client sends no acknowledgements.',
          ],
        ],
      },
      {
        file: ['http', 'callers'],
        limits: [
          [
            'CONNECTIONS_MAX',
            'Maximum number of connections per HTTP listener. One IP address can use at most half. On Linux, all listeners together also stay about 128 below the limit on open files.',
          ],
          [
            'REQUESTS_MAX',
            'Maximum number of concurrent HTTP requests. One IP address can use at most half.',
          ],
          [
            'MEMORY_BYTES_MAX',
            'Maximum memory for HTTP request bodies, unread responses and event streams. One IP address can use at most half.',
          ],
          [
            'REQUEST_HEADER_BYTES_MAX',
            'Maximum size of the URL and headers of an HTTP request, including its token. Larger requests get 431.',
          ],
          [
            'PIPELINED_REQUESTS_MAX',
            'Maximum number of pipelined requests per HTTP connection. Exceeding it closes the connection.',
          ],
        ],
      },
      {
        file: ['http', 'memory-quota'],
        limits: [
          ['QUOTA_WAIT_MS', 'Maximum time that an HTTP read waits for memory before it gets 429.'],
        ],
      },
      {
        file: ['orderer', 'resources/request-slices'],
        limits: [
          [
            'WAITING_REQUESTS_MAX',
            'Maximum number of queued requests, divided equally among users.',
          ],
          [
            'WAITING_REQUEST_BYTES_MAX',
            'Maximum memory for queued requests, divided equally among users.',
          ],
        ],
      },
      {
        file: ['orderer', 'endpoints/held-requests'],
        limits: [
          [
            'HELD_REQUEST_BYTES_MAX',
            'Maximum memory for requests that wait while a member without a quorum checks for a recovery.',
          ],
        ],
      },
      {
        file: ['client', 'limits'],
        limits: [['TIMEOUT_MS_DEFAULT', 'Default timeout of a client library call.']],
      },
    ],
  },
  {
    title: 'Data file',
    introduction:
      'The disk normally limits the data file. The file also cannot outgrow its memory map or the largest file that its file system supports. `cairn_store_file_limit_bytes` reports the smaller of these two limits, and `CairnDataFileNearLimit` fires at 80% of it.',
    sources: [
      {
        file: ['store', 'lmdb/size-limit'],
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
        file: ['store', 'lmdb/startup-check'],
        limits: [
          [
            'ALWAYS_CHECKED_TREE_BYTES',
            'B-trees up to this size are checked on every start, and larger ones only after a crash.',
          ],
          [
            'ALWAYS_CHECKED_VALUE_BYTES',
            'Large records up to this total size have their page headers checked with the whole B-trees. Above it, the headers are checked only after a repeated crash.',
          ],
          [
            'BOUNDED_CHECK_PAGES',
            'After a crash that lost no write, only the free list and about this many pages of a larger B-tree are checked.',
          ],
        ],
      },
      {
        file: ['store', 'lmdb/open-marker'],
        limits: [
          [
            'REPEATED_CRASH_WINDOW_MS',
            'A crash within this time after a crash recovery counts as repeated.',
          ],
        ],
      },
      {
        file: ['orderer', 'maintenance/scrub'],
        limits: [
          [
            'SCRUB_BYTES_PER_SECOND_MAX',
            'Bytes that the scrub reads per second. If that rate is too low for the data file, one pass takes longer than a day. A pass resumes after a restart.',
          ],
        ],
      },
    ],
  },
];

const introduction = `# Limits

This page lists Cairn's built-in limits. Unless its row says otherwise, a request that exceeds a limit is rejected with an error code. Data is never truncated.

`;

function readable(name: string, value: number): string {
  if (name.includes('_MS')) return value % 1000 === 0 ? `${value / 1000} s` : `${value} ms`;
  if (!name.includes('BYTES')) return `${value}`;
  if (value % 1024 ** 4 === 0) return `${value / 1024 ** 4} TiB`;
  if (value % 1_048_576 === 0) return `${value / 1_048_576} MiB`;
  return value % 1024 === 0 ? `${value / 1024} KiB` : `${value} bytes`;
}

async function rowsOf({ file: [packageName, name], limits }: LimitSource): Promise<string[][]> {
  const built = isBuilt ? ['dist', `${name}.js`] : ['src', `${name}.ts`];
  const url = pathToFileURL(join(checkout, packageFolders.get(packageName)!, ...built)).href;
  const values: Readonly<Record<string, unknown>> = await import(/* @vite-ignore */ url);
  return limits.map(([constant, meaning]) => {
    const value = values[constant];
    if (typeof value !== 'number')
      throw new Error(`${packageName}/${name} has no number ${constant}`);
    return [meaning, readable(constant, value), `${code(constant)} (${packageName})`];
  });
}

async function sectionText({ title, introduction: text, sources }: Section): Promise<string> {
  const rows = (await Promise.all(sources.map(rowsOf))).flat();
  return `## ${title}\n\n${text}\n\n${table(['Limit', 'Value', 'Constant'], rows)}`;
}

export async function limitsPage(): Promise<string> {
  const texts = await Promise.all(sections.map(sectionText));
  return `${generatedNote("the packages' constants")}${introduction}${texts.join('\n')}`;
}
