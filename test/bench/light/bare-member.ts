/**
 * A member of the baseline cluster, which only forwards and syncs transactions.
 *
 *   node bare-member.js leader|follower URL FILE
 */
import { Buffer } from 'node:buffer';
import { fdatasync, fsyncSync, openSync, write, writeSync } from 'node:fs';
import { connect, type Msg } from 'nats';
import { ACKNOWLEDGEMENT, APPEND, SUBMISSION } from './bare-subjects.ts';

const FILE_BYTES = 8 * 1024 * 1024;
const PAGE_BYTES = 4_096;
const ID_BYTES = 4;

const [role, url, path] = process.argv.slice(2) as [string, string, string];

/**
 * Writes go to a preallocated file and overwrite it, just as a database reuses its pages. A growing
 * file would take longer to sync.
 */
const file = openSync(path, 'w');
writeSync(file, Buffer.alloc(FILE_BYTES));
fsyncSync(file);
let position = 0;

function store(bytes: Uint8Array, done: () => void): void {
  const page = Buffer.alloc(Math.ceil(bytes.length / PAGE_BYTES) * PAGE_BYTES);
  page.set(bytes);
  if (position + page.length > FILE_BYTES) position = 0;
  write(file, page, 0, page.length, position, (writeError) => {
    if (writeError) throw writeError;
    fdatasync(file, (syncError) => {
      if (syncError) throw syncError;
      done();
    });
  });
  position += page.length;
}

const connection = await connect({ servers: url, noAsyncTraces: true });

function follow(): void {
  const callback = (_: Error | null, { data }: Msg) =>
    store(data, () => connection.publish(ACKNOWLEDGEMENT, data.subarray(0, ID_BYTES)));
  connection.subscribe(APPEND, { callback });
}

/** Replies when the transaction is on this member's disk and on one follower's disk. */
function lead(): void {
  const open = new Map<number, { readonly submission: Msg; copies: number }>();
  let submitted = 0;
  const count = (id: number): void => {
    const transaction = open.get(id);
    if (transaction === undefined) return;
    transaction.copies += 1;
    if (transaction.copies < 2) return;
    open.delete(id);
    transaction.submission.respond();
  };
  connection.subscribe(ACKNOWLEDGEMENT, {
    callback: (_, { data }) => count(Buffer.from(data).readUInt32LE()),
  });
  connection.subscribe(SUBMISSION, {
    callback: (_, submission) => {
      const id = submitted++;
      const bytes = Buffer.alloc(ID_BYTES + submission.data.length);
      bytes.writeUInt32LE(id);
      bytes.set(submission.data, ID_BYTES);
      open.set(id, { submission, copies: 0 });
      connection.publish(APPEND, bytes);
      store(bytes, () => count(id));
    },
  });
}

if (role === 'leader') lead();
else follow();
