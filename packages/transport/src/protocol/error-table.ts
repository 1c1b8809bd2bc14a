/**
 * The one public table of errors: what a code means and what to do about it.
 *
 * Every refusal a user can meet, on NATS, HTTP or the command line, is a row here; the documentation page is generated
 * from it. A code is API and never changes its meaning; the texts are not API. The status is the same on NATS and HTTP.
 */

/** `outcomes.ts` of the orderer says why: a leader that a majority has confirmed knows all that may commit. */
export type TrueOfId = 'always' | 'confirmed leader' | 'never';

interface Row {
  /** 504 without `proposed: false` says that the transaction may still be ordered. Exit codes follow from it, too. */
  readonly status: number;
  /** The same request under the same id may succeed after this time. Left out: it never will. */
  readonly retryAfterMs?: number;
  /**
   * Only codes that have it refuse transactions, and the metric counts them from 0. It says when the refusal
   * also holds for earlier requests under the id; otherwise clients are told `OUTCOME_UNKNOWN`.
   */
  readonly trueOfId?: TrueOfId;
  /** What happened: the message of the error unless there is a more specific one. */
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
      'Choose another id, a UUID for example. `transactionIdOf` of the client library makes one of any text.',
  },
  RESERVED_ID: {
    status: 400,
    trueOfId: 'always',
    meaning: 'The transaction id begins with a reserved prefix.',
    whatToDo: 'Choose another id.',
  },
  BAD_HEADER: {
    status: 400,
    trueOfId: 'never',
    meaning: 'A request header has an invalid value.',
    whatToDo: 'Correct the header that the message names.',
  },
  BAD_NUMBER: {
    status: 400,
    meaning: 'The block number is neither newest, oldest, config nor a whole number.',
    whatToDo: 'Request newest, oldest, config or a number from 0.',
  },
  NO_CHANGE: {
    status: 400,
    meaning: 'The channel has these settings already.',
    whatToDo: 'Nothing is to be done.',
  },
  CREDENTIALS_INVALID: {
    status: 400,
    meaning: 'A file with credentials or certificates cannot be used.',
    whatToDo: 'Mend the file or the option that the message names.',
  },
  NOT_AUTHENTICATED: {
    status: 401,
    meaning: 'The request is not authenticated.',
    whatToDo: 'Send valid credentials.',
  },
  NOT_SIGNED: {
    status: 401,
    trueOfId: 'confirmed leader',
    meaning: 'The channel names its writers, and the transaction has no valid signature.',
    whatToDo:
      'Sign it with the key of a writer: `cairn submit --author NAME`, or `author` in the client library.',
  },
  NOT_ALLOWED: {
    status: 403,
    meaning: 'The sender has no permission for this request.',
    whatToDo: 'Ask a channel administrator for the permission.',
  },
  NOT_A_WRITER: {
    status: 403,
    trueOfId: 'confirmed leader',
    meaning: 'The author of the transaction is not among the writers of the channel.',
    whatToDo:
      'Ask an administrator to add the key with `cairn writer add`, or sign with the key of a writer.',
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
    whatToDo: 'Retry when the height exceeds the number, or follow the channel.',
  },
  NOT_CERTIFIED: {
    status: 503,
    retryAfterMs: 200,
    meaning: 'No majority of the voters has signed this part of the channel yet.',
    whatToDo:
      'Retry; if it persists, see `cairn status`: a majority of the orderers has to run, with a release that signs checkpoints.',
  },
  NOT_FOUND: {
    status: 404,
    meaning: 'No route matches this path.',
    whatToDo: 'See /openapi.json for the routes.',
  },
  METHOD_NOT_ALLOWED: {
    status: 405,
    meaning: 'The route does not have this HTTP method.',
    whatToDo: 'Use a method that the header Allow names.',
  },
  MAJORITY_ANSWERS: {
    status: 409,
    meaning: 'A majority of the voters answers, so the channel needs no recovery.',
    whatToDo:
      'Wait a few seconds for a leader; `cairn doctor` says what keeps it from being elected.',
  },
  BACKUP_FAILED: {
    status: 503,
    meaning: 'The data directory could not be copied.',
    whatToDo: 'Mend what the message names, mostly free space on the disk, and repeat the backup.',
  },
  NOT_FOUNDED: {
    status: 503,
    meaning: 'This orderer has no data for the channel and does not take part in it.',
    whatToDo:
      'Wait a few seconds if the channel exists: its leader sends it to every member. Create a new channel with `cairn channel create`.',
  },
  CHANNEL_EXISTS: {
    status: 409,
    meaning: 'The orderer already has a channel with this name and a different block 0.',
    whatToDo: 'Choose another name, or use the block 0 of the existing channel.',
  },
  DATA_LOST: {
    status: 409,
    meaning: 'The channel exists, but no majority of its voters has its data.',
    whatToDo:
      'Mount or restore the data directories. With those of a majority, the other members receive the blocks by themselves. A channel is never created twice.',
  },
  CONFIG_STALE: {
    status: 409,
    meaning: 'The settings of the channel have changed since this change was made.',
    whatToDo: 'Read the settings again, repeat the change on them, and collect new signatures.',
  },
  CHANGE_IN_PROGRESS: {
    status: 409,
    retryAfterMs: 500,
    meaning: 'Another change of this channel is not finished yet.',
    whatToDo: 'Repeat the same change: it is made once.',
  },
  QUORUM_AT_RISK: {
    status: 409,
    meaning: 'After this change no majority of the voters would be up.',
    whatToDo: 'Start the members that are down first, or remove those instead.',
  },
  ORDERER_TOO_OLD: {
    status: 409,
    meaning: 'The change uses a field that the release of a member does not know.',
    whatToDo: 'Upgrade all members of the channel, then repeat the change.',
  },
  NOT_A_VOTER: {
    status: 409,
    meaning: 'Only a voter of the channel can lead it, and this orderer is none.',
    whatToDo: 'Choose a voter: `cairn status` lists them.',
  },
  ID_CONFLICT: {
    status: 409,
    trueOfId: 'always',
    meaning: 'The channel already has a transaction with this id and other bytes.',
    whatToDo:
      'Look at the transaction that has this id before you use another one: under that, the data would be ordered once more. Repeat an id only with the same bytes.',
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
  REPLY_TOO_LARGE: {
    status: 413,
    meaning: 'The JSON reply exceeds the maximum size of a NATS message.',
    whatToDo:
      'Send the header Accept: application/octet-stream. A block in binary form always fits.',
  },
  UNSUPPORTED_MEDIA_TYPE: {
    status: 415,
    meaning:
      'The body is compressed or a multipart form. Cairn orders the body as it is and decodes neither.',
    whatToDo: 'Send the payload itself, without Content-Encoding and not as a multipart form.',
  },
  HOST_NOT_ALLOWED: {
    status: 421,
    meaning: 'The Host header names a host that this HTTP listener does not accept.',
    whatToDo: 'Use the IP address, or add the name to the orderer setting `hosts`.',
  },
  THROTTLED: {
    status: 429,
    retryAfterMs: 1000,
    trueOfId: 'confirmed leader',
    meaning: 'This user has reached its share while other users are waiting.',
    whatToDo:
      'Wait retryAfterMs, then retry; submit under the same id. Each user has its own share.',
  },
  NOT_LEADER: {
    status: 503,
    retryAfterMs: 200,
    trueOfId: 'never',
    meaning: 'This orderer is not the leader of the channel.',
    whatToDo: 'Submit again under the same id. The field leader names the leader, if it is known.',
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
    meaning: 'The queue of the leader is full.',
    whatToDo: 'Wait retryAfterMs, then submit again under the same id, at a lower rate.',
  },
  STOPPING: {
    status: 503,
    retryAfterMs: 200,
    trueOfId: 'never',
    meaning: 'This orderer is stopping.',
    whatToDo: 'Retry under the same id. Another orderer answers.',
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
    meaning: 'The channel was removed: it never accepts a transaction again.',
    whatToDo: 'Use another channel. A transaction that has a receipt was ordered before.',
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
    whatToDo: 'Retry under the same id: another orderer may answer. Operators: see `cairn status`.',
  },
  CHANNEL_FORKED: {
    status: 503,
    retryAfterMs: 1000,
    trueOfId: 'never',
    meaning:
      'This orderer committed another block than the majority committed. The channel has stopped here.',
    whatToDo:
      'Retry under the same id: another orderer answers. Operators: see the alert CairnChannelForked.',
  },
  DATA_DAMAGED: {
    status: 503,
    retryAfterMs: 200,
    trueOfId: 'never',
    meaning: 'The requested data is damaged on the disk of this orderer.',
    whatToDo: 'Retry: another orderer answers. Operators: see the alert CairnDataDamaged.',
  },
  ARCHIVE_UNREACHABLE: {
    status: 503,
    retryAfterMs: 1000,
    meaning: 'The block lies in an archive, and this orderer could not read it there in time.',
    whatToDo:
      'Retry: newer blocks and submissions are not affected. Operators: `cairn doctor` says why the archive cannot be read.',
  },
  ARCHIVE_DAMAGED: {
    status: 503,
    meaning:
      'The file of the block in the archive is lost or damaged, and no orderer has the block on disk.',
    whatToDo:
      'Newer blocks and submissions are not affected. Operators: `cairn status` names the file. Copy it from a second archive or a backup.',
  },
  DISCONNECTED: {
    status: 503,
    retryAfterMs: 200,
    meaning: 'The connection to NATS is down.',
    whatToDo: 'Retry under the same id. The client reconnects by itself.',
  },
  NO_NATS: {
    status: 503,
    retryAfterMs: 1000,
    meaning: 'No NATS server answers at the given address.',
    whatToDo:
      'Check the address (--server, CAIRN_NATS_URL) and that nats-server or `cairn up` is running.',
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
    meaning: 'An orderer has sent a receipt that the voters of the channel contradict.',
    whatToDo:
      'Submit the transaction again under its id, and compare the members with `cairn verify`.',
  },
  FORKED: {
    status: 500,
    meaning: 'A majority of the voters signed two histories of the channel that differ.',
    whatToDo:
      'Stop relying on the channel, keep the evidence, and judge it with `cairn verify --evidence`.',
  },
  STALE: {
    status: 503,
    retryAfterMs: 1_000,
    meaning: 'No majority of the voters has signed the newest blocks lately.',
    whatToDo: 'Retry; if it persists, see `cairn status`: a majority of the orderers has to run.',
  },
  PIN_NEEDED: {
    status: 409,
    meaning: 'The voters of the channel changed in a way that the known ones did not certify.',
    whatToDo:
      'After `cairn recover`, ask an administrator for the file that `cairn channel info -c CHANNEL --state` writes, and give it with `--state FILE`, or as `state` in a program.',
  },
  CHANNEL_MISMATCH: {
    status: 409,
    trueOfId: 'never',
    meaning:
      'The channel of this name is another one: its channel id is not the one that the request is for.',
    whatToDo:
      'The old channel was removed, or another cluster has it. Use the new channel id and read from block 0, or check the server address.',
  },
  ARCHIVE_CONTRADICTS: {
    status: 409,
    meaning: 'The archive has valid blocks that are not those of the channel.',
    whatToDo:
      'After `cairn recover`, move the files that the message names elsewhere, and run `cairn archive` again. Otherwise keep them, and compare the members with `cairn verify`.',
  },
  CLIENT_CLOSED: {
    status: 503,
    meaning:
      'The client was closed before the request was sent: the transaction will never be in a block.',
    whatToDo: 'Submit again under the same id with a new client.',
  },
  INTERNAL: {
    status: 500,
    meaning: 'Internal error: this is a bug.',
    whatToDo: 'Please report it with the surrounding log lines.',
  },
} as const satisfies Readonly<Record<string, Row>>;

export type ErrorCode = keyof typeof errorTable;

type Rows = typeof errorTable;

type CodeWith<Fields> = {
  [Code in ErrorCode]: Rows[Code] extends Fields ? Code : never;
}[ErrorCode];

/** The codes that can refuse a transaction. */
export type SubmissionCode = CodeWith<{ readonly trueOfId: TrueOfId }>;

/** Those that the same transaction meets again, however often it is submitted. */
export type LastingCode = Exclude<SubmissionCode, CodeWith<{ readonly retryAfterMs: number }>>;

export const errorCodes = Object.keys(errorTable) as readonly ErrorCode[];

export const submissionCodes = errorCodes.filter(
  (code): code is SubmissionCode => 'trueOfId' in errorTable[code],
);

export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(errorTable, text);
}

export const trueOfId = (code: SubmissionCode): TrueOfId => errorTable[code].trueOfId;

/** False for codes that only newer releases know. */
export const isLastingCode = (code: string): code is LastingCode =>
  isErrorCode(code) && 'trueOfId' in errorTable[code] && !('retryAfterMs' in errorTable[code]);

export function errorRow(code: ErrorCode): ErrorRow {
  const row: Row = errorTable[code];
  return { ...row, retryable: row.retryAfterMs !== undefined };
}
