/** Process control routes for a local cluster, used by the console that `cairn up` starts. */
import { createHash, timingSafeEqual } from 'node:crypto';
import { json } from '@cairn/http';
import { isName } from '@cairn/ledger';
import { cairnError, contentTypes } from '@cairn/transport';
import { z } from 'zod';
import { channelParameter, malformed, parameter } from '../requests/parameters.ts';
import type { Route, RouteRequest } from '../route.ts';
import { reply } from '../schemas.ts';

const processActions = ['start', 'stop', 'kill', 'pause', 'resume'] as const;
export type ProcessAction = (typeof processActions)[number];

export interface LocalOrdererProcess {
  readonly name: string;
  readonly state: 'running' | 'paused' | 'stopped';
}

export interface Load {
  readonly channel: string;
  readonly perSecond: number;
}

export interface LocalControls {
  /** A secret that proves that the caller can read the cluster directory. */
  readonly key: string;
  orderers(): readonly LocalOrdererProcess[];
  /** Resolves once the action has taken effect. A started orderer may still be catching up. */
  act(orderer: string, action: ProcessAction): Promise<void>;
  readonly load: Load | null;
  /** Null stops the load. The load also stops automatically when clients stop polling the state. */
  setLoad(load: Load | null): void;
}

const LOAD_RATE_MAX = 5_000;
const rateSchema = z.int().min(0).max(LOAD_RATE_MAX);

const stateSchema = reply({
  orderers: z.array(
    z.strictObject({ name: z.string(), state: z.enum(['running', 'paused', 'stopped']) }),
  ),
  load: z.strictObject({ channel: z.string(), perSecond: z.int().min(1) }).nullable(),
});

const keyHeader = 'Cairn-Controls';
const keyText = 'The key from keys/console.key in the cluster directory.';
const keyParameter = parameter('header', keyHeader, keyText, z.string());

const notAllowed = (message: string) => cairnError('NOT_ALLOWED', { message });

/**
 * Throws unless the caller may control orderers. Stopping an orderer affects all its channels, so a
 * user who is restricted to some channels is rejected. The caller must also send the secret key,
 * which keeps out other users of this machine.
 */
function requireKey(key: string, { identity: { access }, header }: RouteRequest): void {
  if (!access.maySubmit || access.channels !== null) {
    throw notAllowed('This user is not allowed to control the cluster.');
  }
  const digest = (text: string) => createHash('sha256').update(text).digest();
  // An empty key would match a request without the header.
  if (key !== '' && timingSafeEqual(digest(header(keyHeader) ?? ''), digest(key))) return;
  throw notAllowed(
    'To stop and start orderers from the console, open the URL that "cairn up" prints.',
  );
}

export function localRoutes(controls: LocalControls): readonly Route[] {
  const state = (): Response =>
    json(200, { status: 200, orderers: controls.orderers(), load: controls.load });
  const routes: readonly Omit<Route, 'returns' | 'content'>[] = [
    {
      method: 'GET',
      path: '/v1/local',
      operationId: 'getLocalCluster',
      summary: 'List the processes of the local cluster.',
      errorStatuses: [],
      handle: async () => state(),
    },
    {
      method: 'POST',
      path: '/v1/local/orderers/{orderer}/{action}',
      operationId: 'actOnOrderer',
      summary: 'Start, stop, kill, pause or resume one orderer of the local cluster.',
      parameters: [
        parameter('path', 'orderer', 'The name of the orderer.', z.string()),
        parameter('path', 'action', 'The action to perform.', z.enum(processActions)),
      ],
      errorStatuses: [404, 500],
      handle: async (_, request) => {
        const action = processActions.find((each) => each === request.path('action'));
        const orderer = request.path('orderer');
        if (action === undefined || !controls.orderers().some(({ name }) => name === orderer)) {
          throw cairnError('NOT_FOUND');
        }
        await controls.act(orderer, action);
        return state();
      },
    },
    {
      method: 'POST',
      path: '/v1/local/load',
      operationId: 'sendLoad',
      summary: 'Submit transactions to a channel at a steady rate.',
      parameters: [
        { ...channelParameter, in: 'query' },
        parameter('query', 'perSecond', 'Transactions per second. 0 stops the load.', rateSchema),
      ],
      errorStatuses: [400],
      handle: async (_, request) => {
        const channel = request.query('channel') ?? '';
        const perSecond = Number(request.query('perSecond'));
        if (!isName(channel) || !rateSchema.safeParse(perSecond).success) {
          throw malformed(`Specify a channel, and a perSecond value from 0 to ${LOAD_RATE_MAX}.`);
        }
        controls.setLoad(perSecond === 0 ? null : { channel, perSecond });
        return state();
      },
    },
  ];
  return routes.map((route) => ({
    ...route,
    returns: 'The orderer processes and the current generated load.',
    content: { [contentTypes.json]: stateSchema },
    parameters: [...(route.parameters ?? []), keyParameter],
    errorStatuses: [403, ...route.errorStatuses],
    async handle(context, request) {
      requireKey(controls.key, request);
      return await route.handle(context, request);
    },
  }));
}
