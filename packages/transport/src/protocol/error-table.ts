/**
 * The public error table: the meaning of each code and what to do about it.
 *
 * Every error that a user can get from NATS, HTTP or the CLI has a row here, and the reference page
 * is generated from this table. Codes are part of the API and never change their meaning, but the
 * texts may change. The status is the same on NATS and HTTP.
 */

/**
 * Specifies when a rejection proves that the transaction id is in no block, even if an earlier
 * request used the same id. A leader that a quorum has confirmed knows every transaction that can
 * still commit; see the orderer's `outcomes.ts`.
 */
export type Finality = 'always' | 'confirmed leader' | 'never';

interface Row {
  /**
   * Also determines the exit code. 504 without `proposed: false` means that the transaction may
   * still be ordered.
   */
  readonly status: number;
  /** The delay after which a retry with the same id may succeed. Omitted if it never can. */
  readonly retryAfterMs?: number;
  /**
   * Specifies when this rejection also holds for earlier requests with the same id. When it does
   * not, clients get `OUTCOME_UNKNOWN` instead. Present only for codes that can reject a
   * transaction, whose metric series are initialized to 0.
   */
  readonly trueOfId?: Finality;
  /** Describes what happened. Used as the error message unless there is a more specific one. */
  readonly meaning: string;
  readonly whatToDo: string;
}

export interface ErrorRow extends Row {
  readonly retryable: boolean;
}

const errorTable = {
  MALFORMED_REQUEST: {
    status: 400,
    trueOfId: 'never',
    meaning: 'The request is malformed for this subject or route.',
    whatToDo: 'Compare the request with the reference page of that subject or route.',
  },
  MALFORMED_TRANSACTION: {
    status: 400,
    trueOfId: 'always',
    meaning: 'The bytes are not a transaction in canonical form.',
    whatToDo: 'Encode transactions with the client library, or send a bare payload to submit.',
  },
  MALFORMED_BATCH: {
    status: 400,
    trueOfId: 'always',
    meaning: 'The atomic batch contains an id twice, or its frame is malformed.',
    whatToDo: 'Give each item its own id, and each item of the same key its own `after`.',
  },
  EMPTY_TRANSACTION: {
    status: 400,
    trueOfId: 'always',
    meaning: 'A transaction needs at least one byte of payload.',
    whatToDo: 'Send a payload.',
  },
  BAD_ID: {
    status: 400,
    trueOfId: 'always',
    meaning: 'The transaction id is not 1 to 64 printable ASCII characters without spaces.',
    whatToDo:
      'Use a valid id, such as a UUID. In the client library, `transactionIdOf` derives one from any string.',
  },
  RESERVED_ID: {
    status: 400,
    trueOfId: 'always',
    meaning: 'The transaction id begins with a reserved prefix.',
    whatToDo: 'Choose another id.',
  },
  BODY_MISMATCH: {
    status: 400,
    meaning: 'The body of an HTTP request does not match its Content-Digest or Content-Length.',
    whatToDo: 'Check how the header is computed, and send the request again.',
  },
  BAD_HEADER: {
    status: 400,
    trueOfId: 'never',
    meaning: 'A request header has an invalid value.',
    whatToDo: 'Correct the header specified in the error message.',
  },
  BAD_NUMBER: {
    status: 400,
    meaning: 'The block number is not newest, oldest, config or a non-negative integer.',
    whatToDo: 'Request newest, oldest, config or a block number (0 or greater).',
  },
  NO_CHANGE: {
    status: 400,
    meaning: 'The channel already has these settings.',
    whatToDo: 'No action is needed.',
  },
  CREDENTIALS_INVALID: {
    status: 400,
    meaning: 'A credentials or certificate file cannot be used.',
    whatToDo: 'Fix the file or option specified in the error message.',
  },
  NOT_AUTHENTICATED: {
    status: 401,
    meaning: 'The request is not authenticated.',
    whatToDo: 'Send valid credentials.',
  },
  NOT_SIGNED: {
    status: 401,
    trueOfId: 'confirmed leader',
    meaning: 'The channel has a writers policy, and the transaction has no valid signature.',
    whatToDo:
      'Sign it with the key of a writer: `cairn submit --author NAME`, or `author` in the client library.',
  },
  NOT_ALLOWED: {
    status: 403,
    meaning: 'The sender does not have permission for this request.',
    whatToDo: 'Ask a channel administrator for the permission.',
  },
  NOT_A_WRITER: {
    status: 403,
    trueOfId: 'confirmed leader',
    meaning: 'The author of the transaction is not among the writers of the channel.',
    whatToDo:
      'Ask an administrator to add the key with `cairn writer add`, or sign with the key of a writer.',
  },
  NOT_AN_OPERATOR: {
    status: 403,
    meaning:
      'The orderer has the `operators` setting, and none of those keys signed the request. The download of a backup needs a signature even without that setting.',
    whatToDo: "Ask the orderer's owner to run the command from their cluster directory.",
  },
  NOT_APPROVED: {
    status: 403,
    meaning: 'Too few administrators of the channel have signed this change.',
    whatToDo: 'Collect signatures with `cairn channel config sign`.',
  },
  CHANNEL_NOT_FOUND: {
    status: 404,
    meaning: 'No orderer serves a channel with this name.',
    whatToDo:
      'Check the name with `cairn status`, which lists the channels, or create it with `cairn channel create`.',
  },
  BLOCK_NOT_FOUND: {
    status: 404,
    meaning: 'The channel has no block with this number yet.',
    whatToDo:
      'Check the number, or follow the channel to wait for new blocks. When you request a future block over REST, the reply is marked as retryable, so that you can poll.',
  },
  NOT_CERTIFIED: {
    status: 503,
    retryAfterMs: 200,
    meaning: 'This part of the channel has not been signed by a majority of the voters yet.',
    whatToDo:
      'Retry. If the error persists, run `cairn status`: a majority of the orderers must be running a release that signs checkpoints.',
  },
  NOT_FOUND: {
    status: 404,
    meaning: 'No route matches this path.',
    whatToDo: 'See /openapi.json for the routes.',
  },
  METHOD_NOT_ALLOWED: {
    status: 405,
    meaning: 'The route does not support this HTTP method.',
    whatToDo: 'Use a method listed in the Allow header.',
  },
  MAJORITY_ANSWERS: {
    status: 409,
    meaning: 'A majority of the voters is responding, so the channel does not need recovery.',
    whatToDo:
      'Wait a few seconds for a leader. If none is elected, run `cairn doctor` to find out why.',
  },
  BACKUP_FAILED: {
    status: 503,
    meaning: 'The data directory could not be copied.',
    whatToDo:
      'Fix the problem in the error message, usually a lack of disk space, and run the backup again.',
  },
  NOT_FOUNDED: {
    status: 503,
    meaning: 'This orderer has no data for the channel and does not participate in it.',
    whatToDo:
      'If the channel exists, wait a few seconds for its leader to replicate it. To create a new channel, run `cairn channel create`.',
  },
  CHANNEL_EXISTS: {
    status: 409,
    meaning: 'The orderer already has a channel with this name and a different genesis block.',
    whatToDo: 'Choose another name, or use the genesis block of the existing channel.',
  },
  DATA_LOST: {
    status: 409,
    meaning: 'The channel exists, but fewer than a majority of its voters have its data.',
    whatToDo:
      'Mount or restore the data directories. Once a majority is restored, the other members catch up automatically. A channel is never created twice.',
  },
  CONFIG_STALE: {
    status: 409,
    meaning: 'The settings of the channel have been modified since this change was prepared.',
    whatToDo: 'Read the settings again, reapply the change, and collect new signatures.',
  },
  CHANGE_IN_PROGRESS: {
    status: 409,
    retryAfterMs: 500,
    meaning: 'Another change to this channel, or a change of its leader, is still in progress.',
    whatToDo: 'Retry the same change. It is applied only once.',
  },
  QUORUM_AT_RISK: {
    status: 409,
    meaning: 'After this change, too few voters would be up to form a quorum.',
    whatToDo: 'Start the members that are down first, or remove those instead.',
  },
  ORDERER_TOO_OLD: {
    status: 409,
    meaning:
      'A member runs an older release that does not support atomic batches, or a field in this change.',
    whatToDo: 'Upgrade all members of the channel, then repeat the batch or the change.',
  },
  NOT_A_VOTER: {
    status: 409,
    meaning: 'This orderer is not a voter of the channel, so it cannot become the leader.',
    whatToDo: 'Choose a voter: `cairn status` lists them.',
  },
  ID_CONFLICT: {
    status: 409,
    trueOfId: 'always',
    meaning:
      'The channel already has a transaction with this id and different content (payload or author).',
    whatToDo:
      'Check the existing transaction first: submitting under a new id could create a duplicate. Reuse an id only with identical content.',
  },
  BATCH_CONFLICT: {
    status: 409,
    trueOfId: 'always',
    meaning:
      'The channel already has an id or a key version of this atomic batch, so the batch can never commit.',
    whatToDo:
      'See `conflicts` in the error. If it lists your own id, such as a payment id, read that transaction to learn the outcome. Otherwise, read the keys again and submit a new batch with the same id.',
  },
  VERSION_CONFLICT: {
    status: 409,
    trueOfId: 'confirmed leader',
    meaning: 'The newest version of the key is not the one that the append specified in `after`.',
    whatToDo:
      'Read the history of the key. If it does not contain the event and the event still applies, append after the newest version.',
  },
  PRECONDITION_FAILED: {
    status: 412,
    meaning: 'The If-Match header does not list the current ETag of the resource.',
    whatToDo: 'Read the resource without If-Match to get its current content and ETag.',
  },
  TRANSACTION_TOO_LARGE: {
    status: 413,
    trueOfId: 'confirmed leader',
    meaning: "The encoded transaction is larger than the channel's maxTransactionBytes.",
    whatToDo: 'Submit a smaller payload, or store the data elsewhere and submit its hash.',
  },
  BATCH_TOO_LARGE: {
    status: 413,
    trueOfId: 'never',
    meaning: 'The batch exceeds the transaction or byte limit of one frame.',
    whatToDo: 'Split the batch: at most 2,000 transactions and 512 KiB per frame.',
  },
  BATCH_EXCEEDS_BLOCK: {
    status: 413,
    trueOfId: 'confirmed leader',
    meaning: 'The atomic batch does not fit in one block of the channel.',
    whatToDo:
      'Submit fewer or smaller items, or raise the channel settings batch.maxTransactions and batch.preferredBytes.',
  },
  REPLY_TOO_LARGE: {
    status: 413,
    meaning: 'The JSON reply exceeds the maximum size of a NATS message.',
    whatToDo:
      'Send the header Accept: application/octet-stream. A block in binary form always fits.',
  },
  UNSUPPORTED_MEDIA_TYPE: {
    status: 415,
    meaning:
      'The body is compressed, a multipart form, or a file that the client encoded as JSON. Cairn does not decode a body.',
    whatToDo:
      'Send the payload itself, with Content-Type: application/octet-stream and without Content-Encoding.',
  },
  HOST_NOT_ALLOWED: {
    status: 421,
    meaning: 'The Host header specifies a host that this HTTP listener does not accept.',
    whatToDo: 'Use the IP address, or add the name to the orderer setting `hosts`.',
  },
  THROTTLED: {
    status: 429,
    retryAfterMs: 1000,
    trueOfId: 'confirmed leader',
    meaning: 'This user or client address has used up its fair share.',
    whatToDo: 'Wait retryAfterMs, then retry under the same id. Each user has its own share.',
  },
  NOT_LEADER: {
    status: 503,
    retryAfterMs: 200,
    trueOfId: 'never',
    meaning: 'This orderer is not the leader of the channel.',
    whatToDo:
      'Submit again under the same id. The leader field identifies the leader, if it is known.',
  },
  NO_LEADER: {
    status: 503,
    retryAfterMs: 500,
    meaning: 'The channel has no leader.',
    whatToDo:
      'Retry under the same id. If the error persists, run `cairn status`: a majority may be down.',
  },
  OVERLOADED: {
    status: 503,
    retryAfterMs: 200,
    trueOfId: 'confirmed leader',
    meaning: 'Too many transactions or reads are waiting.',
    whatToDo: 'Wait retryAfterMs, then retry at a lower rate. Submit under the same id.',
  },
  ID_PENDING: {
    status: 503,
    retryAfterMs: 200,
    trueOfId: 'never',
    meaning:
      'An id of this atomic batch is still being ordered, or one of its keys is briefly reserved for another client.',
    whatToDo: 'Submit the same batch again. The client library does so until its timeout.',
  },
  STOPPING: {
    status: 503,
    retryAfterMs: 200,
    trueOfId: 'never',
    meaning: 'This orderer is stopping.',
    whatToDo: 'Retry under the same id. Another orderer will respond.',
  },
  DISK_FULL: {
    status: 507,
    retryAfterMs: 5000,
    trueOfId: 'confirmed leader',
    meaning:
      'A majority of the orderers is out of disk space. Blocks can be read, but no transactions are ordered.',
    whatToDo:
      'Submit again under the same id when space is free. Operators: enlarge the disks that `cairn status` lists, unless the orderer logs that its data file has reached a size limit.',
  },
  FROZEN: {
    status: 503,
    retryAfterMs: 5000,
    trueOfId: 'confirmed leader',
    meaning: 'The channel is frozen: it serves blocks but accepts no transactions.',
    whatToDo: 'Wait until an administrator unfreezes the channel.',
  },
  CHANNEL_REMOVED: {
    status: 410,
    trueOfId: 'confirmed leader',
    meaning: 'The channel was removed and permanently rejects transactions.',
    whatToDo:
      'Use another channel. A transaction that has a receipt was ordered before the removal.',
  },
  STILL_A_MEMBER: {
    status: 409,
    meaning: 'This orderer is a member of the channel, so it must keep the blocks.',
    whatToDo:
      'Remove it from the channel first with `cairn member remove`, or the channel with `cairn channel remove`.',
  },
  CHANNEL_FAILED: {
    status: 503,
    retryAfterMs: 1000,
    trueOfId: 'never',
    meaning: 'The channel has stopped on this orderer because a protocol rule was violated.',
    whatToDo:
      'Retry under the same id: another orderer may respond. Operators: see `cairn status`.',
  },
  CHANNEL_FORKED: {
    status: 503,
    retryAfterMs: 1000,
    trueOfId: 'never',
    meaning:
      'This orderer has stopped the channel, because a recovery or a majority continued with a different history.',
    whatToDo:
      'Retry under the same id: another orderer will respond. Operators: see the alert CairnChannelForked.',
  },
  DATA_DAMAGED: {
    status: 503,
    retryAfterMs: 200,
    trueOfId: 'never',
    meaning: 'The requested data is damaged on the disk of this orderer.',
    whatToDo: 'Retry: another orderer will respond. Operators: see the alert CairnDataDamaged.',
  },
  ARCHIVE_UNREACHABLE: {
    status: 503,
    retryAfterMs: 1000,
    meaning: 'The block is archived, and this orderer could not read it from the archive in time.',
    whatToDo:
      'Retry: newer blocks and submissions are not affected. Operators: run `cairn doctor` to find out why the archive cannot be read.',
  },
  ARCHIVE_DAMAGED: {
    status: 503,
    meaning:
      'The archive file that contains the block is missing or damaged, and no orderer has the block on disk.',
    whatToDo:
      'Newer blocks and submissions are not affected. Operators: `cairn status` reports the file. Copy it from a second archive or a backup.',
  },
  DISCONNECTED: {
    status: 503,
    retryAfterMs: 200,
    meaning: 'The connection to NATS is down.',
    whatToDo: 'Retry under the same id. The client reconnects automatically.',
  },
  AUTH_UNAVAILABLE: {
    status: 503,
    retryAfterMs: 1000,
    meaning: 'The REST API cannot check tokens, because its users file or access file is unusable.',
    whatToDo:
      'Retry later with the same token. If the error persists, run `cairn doctor` or check the log of the server.',
  },
  ISSUER_UNAVAILABLE: {
    status: 503,
    retryAfterMs: 5000,
    meaning: "The token cannot be verified, because the identity provider's keys are unavailable.",
    whatToDo:
      'Retry later. If the error persists, check the log of the server, and `jwksUri` or `jwksFile` in http-access.json.',
  },
  NO_NATS: {
    status: 503,
    retryAfterMs: 1000,
    meaning: 'No NATS server answers at the given address.',
    whatToDo: 'Check the address (--server, CAIRN_NATS_URL) and that nats-server is running.',
  },
  NATS_NOT_TRUSTED: {
    status: 503,
    meaning: 'The TLS certificate of the NATS server cannot be verified.',
    whatToDo:
      'Set the certificate authority: `tls.caFile` in the client library, `--tls-ca-file`, `nats.tls.caFile` of an orderer, or `ca` in a context of the nats tool.',
  },
  NO_ANSWER: {
    status: 503,
    retryAfterMs: 200,
    meaning: 'No orderer answered in time.',
    whatToDo: 'Retry. If the error persists, run `cairn status`.',
  },
  OUTCOME_UNKNOWN: {
    status: 504,
    retryAfterMs: 200,
    trueOfId: 'always',
    meaning:
      'The transaction may or may not be in a block: no answer arrived in time, or an earlier request under its id may still be ordered.',
    whatToDo: 'Submit again under the same id, which is always safe, or look the transaction up.',
  },
  DEADLINE_PASSED: {
    status: 504,
    retryAfterMs: 200,
    trueOfId: 'confirmed leader',
    meaning:
      'The timeout expired before the transaction was cut into a block: it will never be in one.',
    whatToDo: 'Submit again under the same id, with a longer timeout.',
  },
  BAD_REPLY: {
    status: 500,
    meaning: 'The reply is not a valid Cairn reply.',
    whatToDo: 'Check the subject prefix and the versions of client and orderers.',
  },
  VERIFICATION_FAILED: {
    status: 500,
    meaning:
      'A hash, signature or channel id does not match: the received data is not what was ordered.',
    whatToDo: 'Keep the evidence, do not use the data, and compare members with `cairn verify`.',
  },
  FALSE_RECEIPT: {
    status: 500,
    meaning: 'An orderer sent a receipt that contradicts the blocks certified by the voters.',
    whatToDo:
      'Submit the transaction again under its id, and compare the members with `cairn verify`.',
  },
  FORKED: {
    status: 500,
    meaning: 'A majority of the voters signed two conflicting histories of the channel.',
    whatToDo:
      'Stop relying on the channel, keep the evidence, and check it with `cairn verify --evidence`.',
  },
  STALE: {
    status: 503,
    retryAfterMs: 1_000,
    meaning: 'The latest blocks have not been signed recently by a majority of the voters.',
    whatToDo:
      'Retry. If the error persists, run `cairn status`: a majority of the orderers must be running.',
  },
  PIN_NEEDED: {
    status: 409,
    meaning:
      'The voters of the channel changed, and the trusted voters did not certify the change.',
    whatToDo:
      'After `cairn recover`, ask an administrator for a new trusted state (`cairn channel info -c CHANNEL --state`). Pass it with `--state FILE`, or as `state` in the client library.',
  },
  CHANNEL_MISMATCH: {
    status: 409,
    trueOfId: 'never',
    meaning: 'The channel with this name has a different channel id from the one in the request.',
    whatToDo:
      'The old channel was removed, or another cluster has it. Use the new channel id and read from block 0, or check the server address.',
  },
  ARCHIVE_CONTRADICTS: {
    status: 409,
    meaning: 'The archive has valid blocks that differ from the blocks of the channel.',
    whatToDo:
      'After `cairn recover`, move the files listed in the error message out of the archive, and run `cairn archive` again. Otherwise keep them, and compare the members with `cairn verify`.',
  },
  CLIENT_CLOSED: {
    status: 503,
    meaning: 'The client was closed before the request was sent.',
    whatToDo: 'Submit again under the same id with a new client.',
  },
  INTERNAL: {
    status: 500,
    meaning: 'Internal error: this is a bug.',
    whatToDo: 'Please report it with the surrounding log lines.',
  },
} as const satisfies Readonly<Record<string, Row>>;

/** One of the codes in `docs/reference/errors.md`. */
export type ErrorCode = keyof typeof errorTable;

type Rows = typeof errorTable;

type CodeWith<Fields> = {
  [Code in ErrorCode]: Rows[Code] extends Fields ? Code : never;
}[ErrorCode];

/** The codes that can reject a transaction. */
export type SubmissionCode = CodeWith<{ readonly trueOfId: Finality }>;

/** The submission codes that are permanent: resubmitting the transaction gives the same error. */
export type PermanentCode = Exclude<SubmissionCode, CodeWith<{ readonly retryAfterMs: number }>>;

export const errorCodes = Object.keys(errorTable) as readonly ErrorCode[];

export const submissionCodes = errorCodes.filter(
  (code): code is SubmissionCode => 'trueOfId' in errorTable[code],
);

export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(errorTable, text);
}

export const trueOfId = (code: SubmissionCode): Finality => errorTable[code].trueOfId;

/** Returns false for unknown codes, which may come from a newer release. */
export const isPermanentCode = (code: string): code is PermanentCode =>
  isErrorCode(code) && 'trueOfId' in errorTable[code] && !('retryAfterMs' in errorTable[code]);

export function errorRow(code: ErrorCode): ErrorRow {
  const row: Row = errorTable[code];
  return { ...row, retryable: row.retryAfterMs !== undefined };
}
