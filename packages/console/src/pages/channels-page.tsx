/** Lists all channels with their block rates. Channels with problems come first. */
import { useState } from 'preact/hooks';
import { channelHref } from '../browser/routes.ts';
import { Head } from '../components/fields.tsx';
import { usePolling } from '../components/loading.tsx';
import {
  ApiError,
  type ChannelStatus,
  type ChannelSummary,
  channelStatuses,
  listChannels,
} from '../model/api.ts';
import { describeHealth, summarizeVerdicts, worstFirst } from '../model/channel-health.ts';
import { byName, countText, numberText } from '../text/format.ts';

const MINUTE_MS = 60_000;
const RATE_COLUMN = 'blocks per second (last minute)';

interface Height {
  readonly atMs: number;
  readonly height: number;
}

interface Row {
  readonly channel: ChannelSummary;
  /** Null until it is loaded, after a failed poll, and for a user who cannot read it. */
  readonly status: ChannelStatus | null;
  /** Ordered from oldest to newest. */
  readonly heights: readonly Height[];
}

async function survey(): Promise<readonly (readonly [ChannelSummary, ChannelStatus | null])[]> {
  try {
    return (await channelStatuses()).map((channel) => [channel, channel]);
  } catch (error) {
    // A user with restricted access can list their channels but cannot read the cluster status.
    if (!(error instanceof ApiError) || error.code !== 'NOT_ALLOWED') throw error;
    return (await listChannels()).map((channel) => [channel, null]);
  }
}

export function ChannelsPage({ first }: { readonly first: readonly ChannelSummary[] }) {
  const [rows, setRows] = useState(first.map((channel) => rowOf(channel, null, [])));
  const [problem, setProblem] = useState<string | null>(null);
  usePolling(async () => {
    try {
      const found = await survey();
      setRows((before) => found.map(([channel, status]) => rowOf(channel, status, before)));
      setProblem(null);
    } catch (error) {
      setRows((before) => before.map((row) => ({ ...row, status: null })));
      setProblem((error as Error).message);
    }
  });
  const isKnown = rows.some(({ status }) => status !== null);
  const { tone, text } =
    problem === null ? summarizeVerdicts(rows.map(verdictOf)) : { tone: 'bad', text: problem };
  const sorted = rows.toSorted(
    (one, other) =>
      worstFirst(verdictOf(one), verdictOf(other)) ||
      byName(one.channel.channel, other.channel.channel),
  );
  return (
    <article class="page">
      <h1>{countText(rows.length, 'channel')}</h1>
      {(isKnown || problem !== null) && (
        <p class={`health ${tone}`} role="status">
          {text}
        </p>
      )}
      <table class="channels">
        <Head names={['name', isKnown && 'health', 'leader', 'blocks', RATE_COLUMN]} />
        <tbody>
          {sorted.map(({ channel: { channel, leader, height, term }, status, heights }) => (
            <tr key={channel}>
              <th scope="row">
                <a href={channelHref(channel)} translate={false}>
                  {channel}
                </a>
              </th>
              {status !== null && <HealthCell status={status} />}
              <td>{leader === null ? <span class="bad">none</span> : `${leader}, term ${term}`}</td>
              <td class="number">{numberText(height)}</td>
              <td>
                <Sparkline heights={heights} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </article>
  );
}

const verdictOf = ({ status }: Row) => status?.verdict ?? 'unknown';

function HealthCell({ status }: { readonly status: ChannelStatus }) {
  const { tone, text } = describeHealth(status);
  return <td class={tone}>{text}</td>;
}

function rowOf(channel: ChannelSummary, status: ChannelStatus | null, before: readonly Row[]): Row {
  const same = before.find((row) => row.channel.channelId === channel.channelId);
  const atMs = performance.now();
  const recent = (same?.heights ?? []).filter((height) => atMs - height.atMs <= MINUTE_MS);
  return { channel, status, heights: [...recent, { atMs, height: channel.height }] };
}

const SPARKLINE_WIDTH = 120;
const SPARKLINE_HEIGHT = 22;

/**
 * Returns blocks per second between two samples. The height can drop if a channel is re-created.
 */
const rateBetween = (one: Height, other: Height): number =>
  (1000 * Math.max(0, other.height - one.height)) / Math.max(1, other.atMs - one.atMs);

function Sparkline({ heights }: { readonly heights: readonly Height[] }) {
  const newest = heights.at(-1)!;
  const rates = heights.slice(1).map((height, at) => rateBetween(heights[at]!, height));
  const most = Math.max(1, ...rates);
  const points = rates.map((rate, at) => {
    const x = SPARKLINE_WIDTH * (1 - (newest.atMs - heights[at + 1]!.atMs) / MINUTE_MS);
    return `${x.toFixed(1)},${(SPARKLINE_HEIGHT - 2 - (rate / most) * (SPARKLINE_HEIGHT - 4)).toFixed(1)}`;
  });
  const average = rateBetween(heights[0]!, newest);
  return (
    <span class="sparkline">
      <svg
        viewBox={`0 0 ${SPARKLINE_WIDTH} ${SPARKLINE_HEIGHT}`}
        width={SPARKLINE_WIDTH}
        height={SPARKLINE_HEIGHT}
        aria-hidden="true"
      >
        <polyline points={points.join(' ')} />
      </svg>
      {rates.length === 0 ? '…' : average.toFixed(average < 10 ? 1 : 0)}
    </span>
  );
}
