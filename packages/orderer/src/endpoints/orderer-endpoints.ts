/**
 * The endpoints addressed to an orderer by name, independent of its channels. Administrators use
 * these:
 *
 *   join, leave                create or delete a channel on this orderer
 *   transfer, drain, undrain   move leadership
 *   backup, recover            copy the data, or continue alone after a loss of quorum
 *   backup-finish              record a backup that has arrived, or delete one that has failed
 *   download, download-step    send a backup to the caller
 *
 * With the `operators` setting, every verb needs an operator's signature (`operators.ts`), except
 * for the queries in `isQuery`. `download` needs a signature even without that setting, and
 * establishes the key that authenticates each `download-step`.
 *
 * The orderer also serves `info` for channels that it does not hold. When several subscriptions in
 * a queue group match a request, NATS picks any one of them, so an `info` request for an open
 * channel is forwarded to that channel.
 */

import {
  attempt,
  CONFIG_BYTES_MAX,
  checkPublicKey,
  decodeKey,
  encodeKey,
  fromBase64,
  isName,
  LedgerError,
  orThrow,
  readApprovals,
  utf8,
} from '@cairn/ledger';
import {
  authorshipOf,
  type DrainReply,
  type ErrorCode,
  headerNames,
  jsonIn,
  type RecoverReply,
  type ServiceEndpoint,
  type ServiceRequest,
  type Subscription,
} from '@cairn/transport';
import { z } from 'zod';
import { noDataMessage, type StepOutcome } from '../joining/bootstrap.ts';
import type { Consent } from '../joining/consent.ts';
import type { JoiningOrderer } from '../joining/joining-orderer.ts';
import { recover } from '../joining/recovery.ts';
import { BackupEndpoint, type Backups } from '../maintenance/backup.ts';
import type { OrdererRecord } from '../peers/orderer-record.ts';
import type { Peers } from '../peers/peers.ts';
import { forAllSenders } from '../requests/context.ts';
import { respondRejection } from '../requests/replies.ts';
import { checkDownloadKey } from './download-access.ts';
import { Operators } from './operators.ts';
import { findRemoval, serveRemovals } from './removed-channels.ts';

interface AdminContext {
  readonly orderer: JoiningOrderer &
    Pick<
      OrdererRecord,
      | 'site'
      | 'version'
      | 'ports'
      | 'subjects'
      | 'store'
      | 'signer'
      | 'crypto'
      | 'logOf'
      | 'archives'
    >;
  readonly operators: Operators | undefined;
  readonly peers: Peers;
  readonly consent: Consent;
  /** Undefined if backups are not supported. */
  readonly backups: Backups | undefined;
  readonly transfers: {
    transfer(channel: string, to: string | null): ErrorCode | null;
    drain(isDrained: boolean): DrainReply;
  };
  readonly registry: { handleInfo(channel: string, request: ServiceRequest): boolean };
}

/** Large enough for a base64 genesis block and the surrounding fields. */
export const JOIN_BYTES_MAX = 2 * CONFIG_BYTES_MAX;

const nameSchema = z.string().refine(isName);
const channelIdSchema = z.string().regex(/^[0-9a-f]{64}$/);

/**
 * Adapts a ledger parser to a Zod transform. An error, whether thrown or returned, becomes a Zod
 * issue.
 */
const readWith =
  <In, Out>(read: (value: In) => Out | LedgerError) =>
  (value: In, context: z.RefinementCtx): Out => {
    const result = attempt(() => orThrow(read(value)));
    if (!(result instanceof LedgerError)) return result;
    context.addIssue(result.message);
    return z.NEVER;
  };

const approvalsSchema = z.unknown().default([]).transform(readWith(readApprovals));

const joinSchema = z.discriminatedUnion('step', [
  z.strictObject({ step: z.literal('ask'), channel: nameSchema }),
  z.strictObject({
    step: z.literal('prepare'),
    genesis: z.string().transform(readWith(fromBase64)),
    instead: channelIdSchema.nullable(),
  }),
  z.strictObject({
    step: z.enum(['begin', 'expect', 'withdraw', 'stop']),
    channel: nameSchema,
    channelId: channelIdSchema,
  }),
  z.strictObject({
    step: z.literal('replace'),
    channel: nameSchema,
    channelId: channelIdSchema,
    leader: nameSchema,
  }),
]);

const leaveSchema = z.strictObject({
  channel: nameSchema,
  ended: z.strictObject({ channelId: channelIdSchema, approvals: approvalsSchema }).optional(),
});

const recoverSchema = z.strictObject({
  channel: nameSchema,
  hash: channelIdSchema.nullable(),
  approvals: approvalsSchema,
});

const transferSchema = z.strictObject({ channel: nameSchema, to: nameSchema.nullable() });

const readPublicKey = (text: string) => {
  const key = orThrow(decodeKey(text));
  return checkPublicKey(key) ?? key;
};

const downloadSchema = z.strictObject({ key: z.string().transform(readWith(readPublicKey)) });

const backupFinishSchema = z.strictObject({
  path: z.string(),
  outcome: z.enum(['arrived', 'failed']),
  missing: z.array(nameSchema).default([]),
});

const usage = {
  'backup-finish':
    'backup-finish takes JSON {"path", "outcome"} with the outcome "arrived" or "failed", and "missing" with the channels that the backup lacks.',
  download: 'download takes JSON {"key"} with the ephemeral public key of the caller.',
  join: 'join takes JSON {"step": "ask", "channel"}, {"step": "prepare", "genesis", "instead"}, {"step": "replace", "channel", "channelId", "leader"}, or {"step", "channel", "channelId"} with the step "begin", "expect", "withdraw" or "stop".',
  leave:
    'leave takes JSON {"channel"}, and {"ended": {"channelId", "approvals"}} for a ledger that its members have removed.',
  recover:
    'recover takes JSON {"channel", "hash", "approvals"}; "hash" is the hash of the latest block on this orderer, or null to query its log.',
  transfer: 'transfer takes JSON {"channel", "to"}; "to" is the name of a voter, or null.',
};

export function serveOrderer(admin: AdminContext): Subscription {
  const subscriptions = [serveEndpoints(admin), serveRemovals(admin.orderer)];
  return {
    close: () => {
      for (const subscription of subscriptions) subscription.close();
    },
  };
}

function serveEndpoints(admin: AdminContext): Subscription {
  const { bootstrap, ports, subjects, ordererName: orderer, site, version } = admin.orderer;
  const siteField = site === undefined ? {} : { site };
  const endpoint = (name: string, handle: ServiceEndpoint['handle']): ServiceEndpoint => ({
    name,
    subject: subjects.admin(orderer, name),
    handle: (request) => {
      if (admit(admin, name, request)) handle(request);
    },
  });
  /** Creates an endpoint whose requests are validated against a schema. */
  const jsonEndpoint = <Body>(
    verb: keyof typeof usage,
    schema: z.ZodType<Body>,
    handle: (body: Body, request: ServiceRequest) => void,
  ): ServiceEndpoint => ({
    ...endpoint(verb, (request) => {
      const { data } = schema.safeParse(jsonIn(request));
      if (data === undefined) reject(request, 'MALFORMED_REQUEST', usage[verb]);
      else handle(data, request);
    }),
    payloadBytesMax: JOIN_BYTES_MAX,
  });
  const drain = (isDrained: boolean) => (request: ServiceRequest) =>
    respond(request, admin.transfers.drain(isDrained));
  const backup = new BackupEndpoint(admin.orderer, admin.backups, admin.peers, admin.consent);
  const download = createDownloadHandler(admin, backup);
  return ports.bus.serve({
    version,
    description: 'Cairn: an orderer, independent of its channels',
    metadata: { orderer, ...siteField },
    endpoints: [
      jsonEndpoint('join', joinSchema, (body, request) => {
        const respond = (outcome: StepOutcome) =>
          responderFor(request)({ ...outcome, ...siteField });
        if (body.step === 'ask') bootstrap.report(body.channel, respond);
        else if (body.step === 'prepare') bootstrap.prepare(body.genesis, body.instead, respond);
        else if (body.step === 'replace')
          bootstrap.replaceFork(body.channel, body.channelId, body.leader, respond);
        else if (body.step === 'stop')
          bootstrap.stopUnapproved(body.channel, body.channelId, respond);
        else bootstrap[body.step](body.channel, body.channelId, respond);
      }),
      jsonEndpoint('leave', leaveSchema, ({ channel, ended }, request) =>
        bootstrap.leave(channel, ended ?? null, responderFor(request)),
      ),
      endpoint('drain', drain(true)),
      endpoint('undrain', drain(false)),
      jsonEndpoint('recover', recoverSchema, (body, request) =>
        recover(admin.orderer, body, responderFor(request)),
      ),
      endpoint('backup', (request) => backup.handle(request)),
      jsonEndpoint('backup-finish', backupFinishSchema, (body, request) =>
        backup.handleFinish(body, request),
      ),
      endpoint('backup-progress', (request) => backup.handleProgress(request)),
      jsonEndpoint('download', downloadSchema, ({ key }, request) => download(key, request)),
      {
        name: 'download-step',
        subject: subjects.admin(orderer, 'download-step'),
        handle: (request) => backup.handleDownloadStep(request),
      },
      jsonEndpoint('transfer', transferSchema, (body, request) => {
        const code = admin.transfers.transfer(body.channel, body.to);
        // The reply confirms only that the transfer has started. `info` shows the result.
        if (code === null) respond(request, { status: 200, orderer, ...body });
        else reject(request, code);
      }),
      ...forAllSenders(subjects, (ofSender) => [
        {
          name: 'info-any',
          subject: ofSender.infoFrom('*', orderer),
          handle: (request) => handleInfo(admin, request),
        },
      ]),
    ],
  });
}

/** If the orderer has operators, `admit` has already checked the request's signature. */
function createDownloadHandler({ orderer, operators }: AdminContext, backup: BackupEndpoint) {
  const signatures = new Operators([], orderer.crypto, orderer.ports);
  const checkKey = operators?.checkKey ?? ((key: string) => checkDownloadKey(orderer, key));
  return (callerKey: Uint8Array, request: ServiceRequest): void => {
    const problem = operators === undefined ? signatures.authorize(request, checkKey) : null;
    const signed = authorshipOf(request);
    if (problem !== null || signed === null || 'code' in signed) {
      const message = `${orderer.ordererName} has no "operators" setting, so a download must be signed by an administrator of all its channels, or with its own signing key. ${problem} Pass such a seed with --sign-with, or list your key in "operators".`;
      const headers = { [headerNames.challenge]: signatures.issueChallenge() };
      return respondRejection(request, {}, 'NOT_AN_OPERATOR', { message }, headers);
    }
    const key = encodeKey(signed.author);
    orderer.logOf(null).info({}, `The key ${key} has requested the download of a backup.`);
    backup.handleDownload(request, { signer: orderer.signer, callerKey }, () => checkKey(key));
  };
}

function handleInfo({ orderer, registry, consent }: AdminContext, request: ServiceRequest): void {
  const [, channel = ''] = request.subject.split('.');
  if (registry.handleInfo(channel, request)) return;
  const removal = findRemoval(orderer, request);
  if (removal !== null) {
    const { channelId, error } = removal;
    return respondRejection(request, { channel }, error.code, {
      channelId,
      message: error.message,
    });
  }
  const { ordererName } = orderer;
  const state = consent.stateOf(channel);
  if (state === null) return reject(request, 'NOT_FOUNDED', noDataMessage(ordererName, channel));
  const message = `${ordererName} does not serve channel ${channel} until its owner runs "cairn channel join".`;
  respondRejection(request, {}, 'NOT_FOUNDED', { message }, { [headerNames.consent]: state });
}

/** Returns whether a request only reads state, so that any administrator may send it. */
function isQuery(verb: string, request: ServiceRequest): boolean {
  if (verb === 'backup-progress') return true;
  const body = (jsonIn(request) ?? {}) as { readonly step?: unknown; readonly hash?: unknown };
  return (verb === 'join' && body.step === 'ask') || (verb === 'recover' && body.hash === null);
}

/** Returns true if the request may proceed, and otherwise rejects it with a challenge. */
function admit({ operators, orderer }: AdminContext, verb: string, request: ServiceRequest) {
  if (operators === undefined || isQuery(verb, request)) return true;
  const problem = operators.authorize(request);
  if (problem === null) return true;
  const message = `${orderer.ordererName} accepts this ${verb} request only from the keys in its "operators" setting. ${problem} Run the command from the cluster directory of its owner.`;
  const headers = { [headerNames.challenge]: operators.issueChallenge() };
  respondRejection(request, {}, 'NOT_AN_OPERATOR', { message }, headers);
  return false;
}

const responderFor =
  (request: ServiceRequest) =>
  (outcome: StepOutcome | RecoverReply): void => {
    if ('code' in outcome) reject(request, outcome.code, outcome.message);
    else respond(request, outcome);
  };

const respond = (request: ServiceRequest, reply: object) =>
  request.respond(utf8(JSON.stringify(reply)));

const reject = (request: ServiceRequest, code: ErrorCode, message?: string) =>
  respondRejection(request, {}, code, { message });
