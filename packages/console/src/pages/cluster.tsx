/** The cluster page, which shows a channel's orderers as a ring diagram and as a table. */
import { useState } from 'preact/hooks';
import { settingsHref } from '../browser/routes.ts';
import { Chain } from '../components/chain.tsx';
import { Head } from '../components/fields.tsx';
import { Problems, shownStatus } from '../components/health.tsx';
import { usePolling } from '../components/loading.tsx';
import { Time } from '../components/time.tsx';
import {
  actOnOrderer,
  type LocalCluster,
  localCluster,
  type ProcessAction,
  type ProcessState,
  sendLoad,
} from '../model/api.ts';
import { needsEveryVoter } from '../model/channel-health.ts';
import type { WatchProps } from '../model/channel-watch.ts';
import type { Arrow } from '../model/election.ts';
import { numberText } from '../text/format.ts';

const DIAGRAM_SIZE = 420;
const CENTRE = DIAGRAM_SIZE / 2;
const RING_RADIUS = 148;
const NODE_RADIUS = 34;
const LAG_RADIUS = NODE_RADIUS + 7;
/** A lag of up to this many blocks is not shown, because some blocks are always in flight. */
const HIDDEN_LAG_BLOCKS_MAX = 3;
const LAG_CIRCUMFERENCE = 2 * Math.PI * LAG_RADIUS;

interface Point {
  readonly x: number;
  readonly y: number;
}

function pointOnRing(at: number, count: number): Point {
  const angle = (2 * Math.PI * at) / count - Math.PI / 2;
  return { x: CENTRE + RING_RADIUS * Math.cos(angle), y: CENTRE + RING_RADIUS * Math.sin(angle) };
}

export function ClusterPage({ watch }: WatchProps) {
  const { channel } = watch.info;
  const controls = useControls();
  return (
    <div class="channel">
      <h1 class="unseen">Cluster of {channel}</h1>
      <section class="cluster">
        <Ring watch={watch} />
        <p class="scene" aria-hidden="true">
          {watch.scene?.text ?? ''}
        </p>
      </section>
      <section class="beside">
        <MemberTable watch={watch} controls={controls} />
        <Problems watch={watch} />
        {controls !== null && <LoadButtons watch={watch} controls={controls} />}
        <RecentEvents watch={watch} />
      </section>
      <Chain watch={watch} />
    </div>
  );
}

/** Returns null unless this page is allowed to stop and start orderers. */
function useControls(): Controls | null {
  const [cluster, setCluster] = useState<LocalCluster | null>(null);
  const [fault, setFault] = useState('');
  usePolling(async () => setCluster(await localCluster()));
  if (cluster === null) return null;
  const settle = async (change: Promise<LocalCluster>): Promise<void> => {
    try {
      setCluster(await change);
      setFault('');
    } catch (error) {
      setFault((error as Error).message);
    }
  };
  return { cluster, fault, settle };
}

function Ring({ watch }: WatchProps) {
  const names = watch.members.map(({ name }) => name);
  const points = new Map(names.map((name, at) => [name, pointOnRing(at, names.length)]));
  const { scene, leader, replayedLeader: shown } = watch;
  return (
    <svg class="ring" viewBox={`0 0 ${DIAGRAM_SIZE} ${DIAGRAM_SIZE}`} aria-hidden="true">
      <circle class="orbit" cx={CENTRE} cy={CENTRE} r={RING_RADIUS} />
      <text class="term" x={CENTRE} y={CENTRE - 4}>
        term {watch.term}
      </text>
      <text x={CENTRE} y={CENTRE + 20}>
        {shown !== null ? `${shown} leads` : watch.outage === null ? 'no leader' : ''}
      </text>
      {watch.isReplaying && (
        <text class="quiet" x={CENTRE} y={CENTRE + 40}>
          in slow motion
        </text>
      )}
      {leader !== shown && leader !== null && (
        <text class="quiet" x={CENTRE} y={CENTRE + 56}>
          {`${leader} is now the leader`}
        </text>
      )}
      {names.map((name) => (
        <Orderer key={name} name={name} at={points.get(name)!} watch={watch} />
      ))}
      {(scene?.arrows ?? []).map((arrow) => (
        <ArrowLine key={`${scene?.atMs}-${arrow.from}-${arrow.to}`} arrow={arrow} points={points} />
      ))}
    </svg>
  );
}

function Orderer({ name, at, watch }: WatchProps & { readonly name: string; readonly at: Point }) {
  const role = watch.replayedRoleOf(name);
  const lag = Math.max(0, watch.height - (watch.orderers.get(name)?.height ?? 0));
  // Allow for extra lag at high block rates, because orderers report their heights up to half a
  // second apart.
  const usualLag = HIDDEN_LAG_BLOCKS_MAX + watch.rate;
  const isSilent = role === 'down' || role === 'unknown';
  const isForked = !isSilent && watch.isForked(name);
  const share = isSilent || isForked ? 0 : 1 / (1 + Math.max(0, lag - usualLag) / 20);
  return (
    <g class={`orderer ${role}`} transform={`translate(${at.x} ${at.y})`}>
      <circle class="lag" r={LAG_RADIUS} />
      <circle
        class="height"
        r={LAG_RADIUS}
        transform="rotate(-90)"
        stroke-dasharray={`${share * LAG_CIRCUMFERENCE} ${LAG_CIRCUMFERENCE}`}
      />
      <circle class="body" r={NODE_RADIUS} />
      {role === 'leader' && (
        <path class="crown" d="M-14 -12 l4 -13 l6 7 l4 -11 l4 11 l6 -7 l4 13 z" />
      )}
      <text class="name" y={role === 'leader' ? 6 : 0}>
        {name.replace(/^orderer(?=\d+$)/, '')}
      </text>
      <text class="role" y={role === 'leader' ? 20 : 15}>
        {isForked ? 'forked' : role}
      </text>
    </g>
  );
}

function ArrowLine(props: { readonly arrow: Arrow; readonly points: ReadonlyMap<string, Point> }) {
  const { arrow, points } = props;
  const [from, to] = [points.get(arrow.from), points.get(arrow.to)];
  if (from === undefined || to === undefined) return null;
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  const gap = LAG_RADIUS + 6;
  const along = (distance: number): Point => ({
    x: from.x + ((to.x - from.x) * distance) / length,
    y: from.y + ((to.y - from.y) * distance) / length,
  });
  const [start, end] = [along(gap), along(length - gap)];
  const angle = (180 * Math.atan2(to.y - from.y, to.x - from.x)) / Math.PI;
  return (
    <g class={`arrow ${arrow.kind}`}>
      <line x1={start.x} y1={start.y} x2={end.x} y2={end.y} />
      <path d="M0 0 l-11 -6 v12 z" transform={`translate(${end.x} ${end.y}) rotate(${angle})`} />
    </g>
  );
}

const actionsByState: Readonly<Record<ProcessState, readonly ProcessAction[]>> = {
  running: ['kill', 'stop', 'pause'],
  paused: ['resume', 'kill'],
  stopped: ['start'],
};

interface Controls {
  readonly cluster: LocalCluster;
  /** Why the last action failed, or an empty string if it succeeded. */
  readonly fault: string;
  /** Shows the cluster state after an action, or the error if the action fails. */
  settle(change: Promise<LocalCluster>): void;
}

interface ControlProps extends WatchProps {
  readonly controls: Controls;
}

function MemberTable({ watch, controls }: WatchProps & { readonly controls: Controls | null }) {
  return (
    <table class="members">
      <caption>Orderers</caption>
      <Head names={['name', 'role', 'blocks', controls !== null && 'process']} />
      <tbody>
        {watch.members.map(({ name, role: memberRole }) => {
          const role = watch.roleOf(name);
          const hasProblem = shownStatus(watch)?.problems.some(({ members }) =>
            members.includes(name),
          );
          const known = watch.orderers.get(name)?.height;
          const isForked = watch.isForked(name);
          const height = known === undefined || isForked ? known : Math.min(known, watch.height);
          return (
            <tr key={name} class={role}>
              <th scope="row" translate={false}>
                {name}
              </th>
              <td>
                <span class={`dot ${role} ${hasProblem ? 'warning' : ''}`} aria-hidden="true" />
                {isForked && role !== 'down' ? 'forked' : role}
                {memberRole === 'learner' && ', non-voting'}
              </td>
              <td class="number">{height === undefined ? '' : numberText(height)}</td>
              {controls !== null && (
                <td>
                  <ProcessButtons name={name} watch={watch} controls={controls} />
                </td>
              )}
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}

function ProcessButtons({ name, watch, controls }: ControlProps & { readonly name: string }) {
  const { cluster, settle } = controls;
  const [pending, setPending] = useState<ProcessAction | null>(null);
  const found = cluster.orderers.find((orderer) => orderer.name === name);
  const hasNoSpare = needsEveryVoter(watch.status.current ?? {});
  const isNeeded = watch.voters.includes(name) && watch.isUp(name) && hasNoSpare;
  // Use a second click instead of `confirm()`, which always returns false once the user has blocked
  // dialogs.
  const act = (action: ProcessAction): void => {
    const isEnd = action !== 'start' && action !== 'resume';
    const isSure = !isEnd || !isNeeded || pending === action;
    setPending(isSure ? null : action);
    if (isSure) settle(actOnOrderer(name, action));
  };
  return (
    <span class="buttons">
      {pending !== null && isNeeded && (
        <span class="bad" role="alert">
          The channel has no spare voter, so ordering may stop without {name}. Click again to{' '}
          {pending} it anyway.
        </span>
      )}
      {actionsByState[found?.state ?? 'stopped'].map((action) => (
        <button
          key={action}
          type="button"
          aria-label={`${action} ${name}`}
          onClick={() => act(action)}
        >
          {action}
        </button>
      ))}
    </span>
  );
}

const LOAD_RATES = [10, 200, 2_000];

function LoadButtons({ watch, controls }: ControlProps) {
  const { channel } = watch.info;
  const { load } = controls.cluster;
  const now = load?.channel === channel ? load.perSecond : 0;
  const [pending, setPending] = useState<number | null>(null);
  const send = (perSecond: number): void => {
    setPending(null);
    controls.settle(sendLoad(channel, perSecond));
  };
  return (
    <div class="load">
      <span>Demo traffic</span>
      <span class="buttons">
        {LOAD_RATES.map((perSecond) => (
          <button
            key={perSecond}
            type="button"
            aria-pressed={now === perSecond}
            onClick={() => (now === perSecond ? send(0) : setPending(perSecond))}
          >
            {numberText(perSecond)} per second
          </button>
        ))}
      </span>
      <span class="bad" role="alert">
        {controls.fault}
      </span>
      {pending !== null && (
        <p class="alert" role="alert">
          This writes {numberText(pending)} fake payments per second to <b>{channel}</b>. They are
          permanent and can never be deleted.{' '}
          <span class="buttons">
            <button type="button" onClick={() => send(pending)}>
              Write fake payments
            </button>
            <button type="button" onClick={() => setPending(null)}>
              Cancel
            </button>
          </span>
        </p>
      )}
    </div>
  );
}

function RecentEvents({ watch }: WatchProps) {
  return (
    <section class="happenings">
      <h2>Recent events</h2>
      <ol aria-live="polite" aria-relevant="additions">
        {watch.recentEvents.length === 0 && (
          <li class="quiet">
            No election since this page was opened.{' '}
            <a href={settingsHref(watch.info.channel)}>Earlier leaders</a>
          </li>
        )}
        {watch.recentEvents.map(({ atMs, text }) => (
          <li key={`${atMs}-${text}`}>
            <Time atMs={atMs} /> {text}
          </li>
        ))}
      </ol>
    </section>
  );
}
