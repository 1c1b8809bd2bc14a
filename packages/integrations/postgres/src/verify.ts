/**
 * `cairn verify --postgres` checks that the rows match what the channel ordered. It trusts only the
 * genesis block or a newer trusted state.
 *
 * Whoever controls the database can change anything in it, so verification calls no stored function
 * except `json_of`, whose source is checked first.
 */
import { CairnError, type Transaction } from '@cairn/client';
import {
  type CertifiedCopy,
  CopyAudit,
  type CopyAuditOptions,
  headerIn,
} from '@cairn/client/internal';
import { type Recovery, recoveryIn } from '@cairn/ledger';
import { formatList } from '@cairn/toolkit';
import { type Database, type Queries, queryOne, type Row } from './database.ts';
import { requireNoInterference } from './interference.ts';
import { isTooDeep, JSON_OF_BODY_SQL, JSON_OF_VERSION_1_SHA256 } from './json-of.ts';

export interface TablesAudit {
  readonly channel: string;
  /** The checkpoint that a quorum of voters signed, or null if it fails verification. */
  readonly certified: CertifiedCopy | null;
  readonly transactions: number;
  /**
   * The number of transactions whose `data` column is null or cannot be verified. Reports that use
   * the column either omit these transactions or cannot rely on their values.
   */
  readonly withoutData: number;
  /** Omitted if the channel was never recovered. */
  readonly recoveries?: readonly Recovery[];
  /** The faults, in block order. */
  readonly faults: readonly TablesFault[];
}

export interface TablesFault {
  /** Null if the fault is not specific to one block. */
  readonly block: number | null;
  readonly message: string;
}

export interface VerifyTablesOptions extends CopyAuditOptions {
  readonly database: Database;
  readonly signal: AbortSignal;
  readonly onProgress: (blocks: number, all: number) => void;
}

const BLOCKS_PER_READ = 1_000;
const BYTES_PER_READ = 8 * 2 ** 20;
/** Further faults would add no information and could exhaust memory. */
const FAULTS_MAX = 1_000;
const IDS_SHOWN = 20;

/**
 * The range of `bigint`. Rows outside the chain are read too, because a report's SELECT would show
 * them.
 */
const BIGINT_MIN = -(2n ** 63n);
const BIGINT_MAX = 2n ** 63n - 1n;

const readBlocks = `
SELECT number, header FROM "SCHEMA".blocks WHERE number >= $1 ORDER BY number LIMIT ${BLOCKS_PER_READ}`;

const readNegativeNumbers =
  'SELECT number FROM "SCHEMA".blocks WHERE number < 0 ORDER BY number LIMIT 1';

const readTransactions = `
SELECT block, index, id, payload, author, author_signature AS signature,
  (extract(epoch FROM time) * 1000)::numeric::float8 AS time, data IS NULL AS lacks_data,
  $3 AND data IS DISTINCT FROM "SCHEMA".json_of(payload) AS has_other_data
FROM "SCHEMA".transactions WHERE block BETWEEN $1 AND $2 ORDER BY block, index`;

const readFunction = `
SELECT prosrc = $1 AS is_current, encode(sha256(convert_to(prosrc, 'UTF8')), 'hex') = $2 AS is_old
FROM pg_proc JOIN pg_language ON pg_language.oid = prolang
WHERE pg_proc.oid = to_regprocedure('"SCHEMA".json_of(bytea)') AND proconfig IS NULL AND lanname = 'plpgsql'`;

const readHandover = `
SELECT proof FROM "SCHEMA".handovers WHERE number >= $1 ORDER BY number LIMIT 1`;

interface StoredBlock {
  readonly number: number;
  readonly head: Buffer;
}

/** Verifies the tables in a single snapshot, so `cairn postgres` can keep running. */
export function verifyTables(options: VerifyTablesOptions): Promise<TablesAudit> {
  const snapshot = { mode: 'REPEATABLE READ, READ ONLY', isLong: true };
  return options.database.transaction((queries) => new Audit(queries, options).run(), snapshot);
}

class Audit {
  readonly #queries: Queries;
  readonly #options: VerifyTablesOptions;
  readonly #copy: CopyAudit;
  readonly #faults: TablesFault[] = [];
  readonly #recoveries: Recovery[] = [];
  #transactions = 0;
  /** The first block that has not been verified yet. */
  #next = 0;
  #withoutData = 0;
  #hasFunction = false;
  #hasOldFunction = false;

  constructor(queries: Queries, options: VerifyTablesOptions) {
    this.#queries = queries;
    this.#options = options;
    this.#copy = new CopyAudit(options);
  }

  async run(): Promise<TablesAudit> {
    // Prevent functions and operators in other schemas from shadowing the built-in ones.
    await this.#queries.query('SET LOCAL search_path = pg_catalog');
    await requireNoInterference(this.#queries, 'read');
    const ledger = await queryOne(this.#queries, 'SELECT * FROM "SCHEMA".ledger');
    const { channel, channelId } = this.#copy;
    if (ledger.channel !== channel || ledger.channel_id !== channelId) {
      const fault = `the table ledger does not refer to the channel ${channel} (id ${channelId})`;
      this.#report(null, fault);
    }
    const certified = await this.#certify(String(ledger.checkpoint ?? ''));
    const [found] = await this.#queries.query(readFunction, [
      JSON_OF_BODY_SQL,
      JSON_OF_VERSION_1_SHA256,
    ]);
    this.#hasOldFunction = found?.is_old === true;
    this.#hasFunction = found?.is_current === true || this.#hasOldFunction;
    if (!this.#hasFunction) {
      this.#report(null, 'the function json_of was changed, so the data column cannot be verified');
    }
    const [negative] = await this.#queries.query(readNegativeNumbers);
    if (negative !== undefined)
      this.#report(Number(negative.number), 'the block number is negative');
    for (const row of await this.#rows(BIGINT_MIN, -1)) this.#reportUnexpected(row);
    for (let blocks = await this.#read(); blocks.length > 0; blocks = await this.#read()) {
      for (const group of groupsOf(blocks)) {
        this.#options.signal.throwIfAborted();
        await this.#verifyGroup(group);
        this.#options.onProgress(this.#next, certified?.blocks ?? this.#next);
      }
    }
    await this.#end(certified);
    const counts = { transactions: this.#transactions, withoutData: this.#withoutData };
    const recovered = this.#recoveries.length > 0 && { recoveries: this.#recoveries };
    return { channel, certified, ...counts, ...recovered, faults: this.#faults };
  }

  async #certify(checkpoint: string): Promise<CertifiedCopy | null> {
    const handover = async (from: number): Promise<string | null> => {
      const [row] = await this.#queries.query(readHandover, [from]);
      return row === undefined ? null : String(row.proof);
    };
    return await this.#copy.certify(checkpoint, handover).catch((error: unknown) => {
      if (!(error instanceof CairnError)) throw error;
      this.#report(null, error.message);
      return null;
    });
  }

  async #read(): Promise<StoredBlock[]> {
    const rows = await this.#queries.query(readBlocks, [this.#next]);
    return rows.map(({ number, header }) => ({ number: Number(number), head: header as Buffer }));
  }

  /**
   * Verifies a group of blocks. Rows whose block number falls between stored blocks are reported as
   * unexpected.
   */
  async #verifyGroup(blocks: readonly StoredBlock[]): Promise<void> {
    const rows = await this.#rows(this.#next, blocks.at(-1)!.number);
    let at = 0;
    for (const { number, head } of blocks) {
      if (number < this.#next) {
        this.#report(number, 'the block is stored more than once');
        continue;
      }
      if (number > this.#next) this.#reportMissing(this.#next, number - 1);
      for (; at < rows.length && Number(rows[at]!.block) < number; at++)
        this.#reportUnexpected(rows[at]!);
      const first = at;
      while (at < rows.length && Number(rows[at]!.block) === number) at++;
      this.#verifyBlock(number, head, rows.slice(first, at));
      this.#next = number + 1;
    }
  }

  #rows(first: number | bigint, last: number | bigint): Promise<readonly Row[]> {
    return this.#queries.query(readTransactions, [first, last, this.#hasFunction]);
  }

  #verifyBlock(number: number, head: Buffer, rows: readonly Row[]): void {
    const header = headerIn(head);
    const count = header?.kind === 'data' ? header.transactionCount : 0;
    const there = new Set(rows.map(({ index }) => Number(index)));
    const missing = [...Array(count).keys()].filter((index) => !there.has(index));
    const command = `"cairn fetch ${number} -c ${this.#copy.channel} --json"`;
    for (const index of missing) {
      this.#report(
        number,
        `transaction ${index} is missing. Its id is in the output of ${command}`,
      );
    }
    // The primary key does not cover tables that inherit from this one, so a row can appear twice.
    const unexpected = rows.filter(
      ({ index }, at) =>
        Number(index) >= count || Number(index) < 0 || index === rows[at - 1]?.index,
    );
    if (header !== null) for (const row of unexpected) this.#reportUnexpected(row);
    if (header !== null && missing.length + unexpected.length > 0) return this.#copy.skip();
    const fault = this.#copy.judge(number, head, rows.map(transactionIn));
    if (fault !== null) {
      // The header has one hash for all transactions, so only the original block shows the change.
      const ids = rows.map(({ id }) => id);
      const found = ids.length === 0 ? '' : ` Its rows have the ids ${formatList(ids, IDS_SHOWN)}.`;
      const advice = `To find the change, compare with ${command}`;
      return this.#report(number, `the block was changed: ${fault}.${found} ${advice}`);
    }
    const recovery = header?.kind === 'config' ? recoveryIn(head) : null;
    if (recovery !== null) this.#recoveries.push(recovery);
    this.#transactions += rows.length;
    for (const { index, id, time, payload, lacks_data, has_other_data } of rows) {
      const what = `of transaction ${index} (${id}) was changed: it does not match the`;
      if (time !== header?.timestampMs) this.#report(number, `the time ${what} block`);
      // For deeply nested JSON, the result of the old `json_of` depended on the available stack.
      const isUnstable = has_other_data && this.#hasOldFunction && isTooDeep(payload as Buffer);
      if (has_other_data && !isUnstable) this.#report(number, `the data column ${what} payload`);
      if (lacks_data || isUnstable) this.#withoutData++;
    }
  }

  async #end(certified: CertifiedCopy | null): Promise<void> {
    for (const row of await this.#rows(this.#next, BIGINT_MAX)) this.#reportUnexpected(row);
    if (certified === null) return;
    const { blocks } = certified;
    if (this.#next < blocks) this.#reportMissing(this.#next, blocks - 1);
    else if (this.#next > blocks) {
      const fault = `the checkpoint covers ${blocks} blocks, but the tables contain ${this.#next}`;
      this.#report(blocks, fault);
    } else if (this.#faults.length === 0 && !this.#copy.isCertified) {
      this.#report(null, 'the voters of the channel have certified different blocks');
    }
  }

  #reportMissing(first: number, last: number): void {
    this.#copy.skip();
    const more = last === first ? '' : `, as are all blocks up to ${last}`;
    this.#report(first, `the block is missing${more}`);
  }

  #reportUnexpected({ block, index, id }: Row): void {
    this.#report(Number(block), `unexpected row: transaction ${index} with the id ${id}`);
  }

  #report(block: number | null, message: string): void {
    if (this.#faults.length < FAULTS_MAX) this.#faults.push({ block, message });
  }
}

/** Splits blocks into groups whose transactions fit in memory. */
function groupsOf(blocks: readonly StoredBlock[]): StoredBlock[][] {
  const groups: StoredBlock[][] = [];
  let bytes = BYTES_PER_READ;
  for (const block of blocks) {
    const bodyBytes = headerIn(block.head)?.bodyBytes ?? 0;
    if (bytes + bodyBytes > BYTES_PER_READ) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)!.push(block);
    bytes += bodyBytes;
  }
  return groups;
}

function transactionIn({ id, payload, author, signature }: Row): Transaction {
  const authorship = { author: author ?? undefined, signature: signature ?? undefined };
  return { id, payload, ...authorship } as Transaction;
}
