/** Types for REST API routes: their OpenAPI description and the arguments that handlers receive. */
import type { ChannelClient, Client } from '@cairn/client';
import type { ChannelStatus, ClusterStatus } from '@cairn/client/administration';
import type { Caller } from '@cairn/http';
import type { HardQuota, InfoReply } from '@cairn/transport';
import type { z } from 'zod';
import type { HttpUsers } from './access/http-users.ts';
import type { Identity } from './access/identity.ts';
import type { ChannelClientCache } from './channels.ts';
import type { RaftStatusRelay } from './streams/raft-status-relay.ts';
import type { StreamMemory } from './streams/stream-memory.ts';

export interface RouteParameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly description: string;
  readonly schema: z.ZodType;
  /** True if the route accepts the parameter, but the OpenAPI document omits it. */
  readonly isUnlisted?: true;
}

export interface RouteRequest {
  path(name: string): string;
  query(name: string): string | undefined;
  queryNames(): readonly string[];
  header(name: string): string | undefined;
  /** The names are in lowercase. */
  headerNames(): readonly string[];
  /** See `readBody` in `@cairn/http`. */
  body(bytesMax: number, copies?: number): Promise<Uint8Array | null>;
  readonly caller: Caller;
  readonly identity: Identity;
  /** A route sets the ids that it finds in the body, for the access log. */
  ids?: readonly string[];
  /** Aborted when the caller has disconnected. It outlives the request, see `Caller.signal`. */
  readonly signal: AbortSignal;
  readonly reading: { readonly timeoutMs: number; readonly signal: AbortSignal };
}

type Write = (fields: Readonly<Record<string, unknown>>, message: string) => void;

export interface Log {
  readonly debug: Write;
  readonly info: Write;
  readonly error: Write;
}

export interface RouteContext {
  readonly client: Client;
  readonly isLoginRejected: () => boolean;
  readonly channels: ChannelClientCache;
  readonly listChannels: () => Promise<readonly InfoReply[]>;
  readonly surveyCluster: () => Promise<ClusterStatus>;
  readonly surveyChannel: (channel: ChannelClient) => Promise<ChannelStatus>;
  readonly raftStatusRelay: RaftStatusRelay;
  /** For each open event stream, the function that closes it and its Authorization header. */
  readonly streams: Map<() => void, string | undefined>;
  readonly streamShares: HardQuota;
  readonly streamMemory: StreamMemory;
  readonly users: HttpUsers;
  readonly hasAccessLog: boolean;
  readonly log: Log;
}

export interface Route {
  readonly method: 'GET' | 'POST';
  /** The path template, in which `{name}` is a parameter. */
  readonly path: string;
  readonly operationId: string;
  readonly summary: string;
  readonly parameters?: readonly RouteParameter[];
  /** True for a list or stream, which callers may try to filter or sort. */
  readonly isList?: true;
  /** Describes the request body. Omitted if the route takes no body. */
  readonly body?: string;
  /** The body's schema for each content type, or null for binary data. */
  readonly bodyContent?: Readonly<Record<string, z.ZodType | null>>;
  readonly returns: string;
  /** The response schema for each content type, or null for binary data and streams. */
  readonly content: Readonly<Record<string, z.ZodType | null>>;
  /** True if responses have an ETag, so that the route can return 304. */
  readonly hasEtag?: true;
  readonly errorStatuses: readonly number[];
  /** Returns the id that the request submits, if the caller chose it. */
  readonly transactionIdOf?: (request: RouteRequest) => string | undefined;
  /** A thrown `CairnError` is converted to an error response. */
  readonly handle: (context: RouteContext, request: RouteRequest) => Promise<Response>;
}
