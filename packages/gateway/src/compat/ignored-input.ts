/** Ensures that a route never silently drops a condition or filter of a request. */

import { nearestOf } from '@cairn/platform/nearest';
import {
  headerNames,
  isConditionHeader,
  isConditionName,
  isIdHeader,
  isListOptionName,
  isVersionName,
} from '@cairn/transport';
import { badHeader, malformed } from '../requests/parameters.ts';
import type { Route, RouteRequest } from '../route.ts';

/** The response header that lists the query parameters that had no effect. */
export const IGNORED_PARAMETERS_HEADER = 'Cairn-Ignored-Parameters';
/** Proxies limit the size of response headers. */
const IGNORED_CHARACTERS_MAX = 500;
/** Some clients send `{}` or `null` as the body of every read. */
const EMPTY_BODY_BYTES_MAX = 4;

/**
 * The routes to which released applications may pass unknown query parameters. This list is frozen:
 * every other route rejects them.
 */
const RELEASED_ROUTES = `submitTransaction submitBatch appendToKey getKeyHistory proveTransaction
  proveTransactionById listChannels getChannel getCluster getTransaction getTransactionById getBlock
  getBlocks getCheckpoint getUpdate getHandover getBlockProof getTile followEvents watchChannel
  getLocalCluster actOnOrderer sendLoad`.split(/\s+/);

/** A client that sent its position under one of these names would get the first page forever. */
const POSITION_NAME = /^(next|page[-_]?token|from[-_]?height)$/i;

const CONDITIONAL_APPEND_ADVICE =
  'To append conditionally, post to /v1/channels/{channel}/keys/{key}?after=VERSION.';
const SIGNATURE_ADVICE =
  'To sign several transactions, give each its own "author" and "signature" fields in the body of /v1/channels/{channel}/atomic-batches.';

/**
 * Throws if the request has a condition or filter that the route does not apply. Otherwise, returns
 * the value of `IGNORED_PARAMETERS_HEADER`, which is empty if the route knows all query parameters.
 */
export function checkIgnoredInput(route: Route, request: RouteRequest): string {
  for (const header of request.headerNames()) {
    if (!isDroppedHeader(route, request, header)) continue;
    const isSignature = route.method === 'POST' && signatureHeaders.includes(header);
    const remedy = isSignature ? SIGNATURE_ADVICE : adviceFor(route);
    throw badHeader(`This route does not support the header ${quote(header)}. ${remedy}`);
  }
  if (route.isList && Number(request.header('Content-Length')) > EMPTY_BODY_BYTES_MAX) {
    throw malformed(`This route does not read filters from the request body. ${adviceFor(route)}`);
  }
  const names = request.queryNames();
  return names.length === 0 ? '' : checkQuery(route, request, names);
}

const queryParametersOf = ({ parameters = [] }: Route): string[] =>
  parameters.filter((each) => each.in === 'query').map(({ name }) => name);

function adviceFor(route: Route): string {
  const listed = `Its query parameters are: ${queryParametersOf(route).join(', ') || 'none'}.`;
  return route.method === 'GET' ? listed : `${listed} ${CONDITIONAL_APPEND_ADVICE}`;
}

function checkQuery(route: Route, request: RouteRequest, names: readonly string[]): string {
  const { method, isList } = route;
  const known = queryParametersOf(route);
  const repeatsPath = (name: string): boolean =>
    request.path(name) !== '' && request.path(name) === request.query(name);
  const unknown = names.filter((name) => !known.includes(name) && !repeatsPath(name));
  if (unknown.length === 0) return '';
  // Cache busters such as `t` and `nonce` must not be taken for typos of `to` and `once`.
  const filters = known.filter((name) => name.length > 3 && isConditionName(name));
  const isDropped = (name: string): boolean =>
    isConditionName(name) ||
    nearestOf(name, filters) !== null ||
    (method === 'POST' && isVersionName(name)) ||
    (isList === true && POSITION_NAME.test(name)) ||
    // Lists are already in ascending order.
    (isList === true && isListOptionName(name) && !/^asc/i.test(request.query(name) ?? ''));
  const isStrict = !RELEASED_ROUTES.includes(route.operationId);
  const dropped = unknown.find((name) => isStrict || isDropped(name));
  if (dropped !== undefined) {
    throw malformed(
      `This route does not support the query parameter ${quote(dropped)}. ${adviceFor(route)}`,
    );
  }
  return unknown.map(encodeURIComponent).join(', ').slice(0, IGNORED_CHARACTERS_MAX);
}

function isDroppedHeader(route: Route, request: RouteRequest, name: string): boolean {
  // Reject signature headers on routes that do not support them. Otherwise, a batch would be
  // committed without the signature that the caller sent.
  if (route.method === 'POST' && signatureHeaders.includes(name)) {
    return !route.parameters?.some((each) => each.name.toLowerCase() === name);
  }
  if (!isIdHeader(name)) return isConditionHeader(name) && name !== channelIdHeader;
  return route.transactionIdOf !== undefined && route.transactionIdOf(request) === undefined;
}

const signatureHeaders = [headerNames.author.toLowerCase(), headerNames.signature.toLowerCase()];
const channelIdHeader = headerNames.channelId.toLowerCase();

const quote = (name: string): string => JSON.stringify(name.slice(0, 64));
