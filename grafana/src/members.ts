/** The Members panel has one row for each member that is scraped, or that a scraped member names. */
import { always, bad, good, plain, quiet, warning, words } from './colors.ts';
import { ofDeciding, unscraped } from './health.ts';
import { type PlacedPanel, table } from './panels.ts';
import { membersAtFault, membersDown } from './problems.ts';
import { copied, firstOf, maxBy, ofAny, ofChannel, rateOf } from './selectors.ts';

const byMember = (series: string, label = 'instance'): string =>
  maxBy(['member'], copied(series, label, 'member'));

const scraped = `${ofChannel('cairn_raft_cluster_size')} > 0`;
const hasLeader = `${ofChannel('cairn_raft_leader_id')} > 0`;
const lagAtLeader = byMember(ofChannel('cairn_raft_follower_lag_blocks'), 'peer');
const leader = firstOf(
  [],
  byMember(`${ofChannel('cairn_raft_is_leader')} == 1`),
  byMember(ofDeciding(ofChannel('cairn_channel_leader_info')), 'leader'),
);

/** A member has the first role that applies. */
const roles = [
  { text: 'down', color: bad, members: membersDown },
  { text: 'leader', color: plain, members: leader },
  { text: 'no leader', color: warning, members: byMember(`${scraped} unless ${hasLeader}`) },
  {
    text: 'learner',
    color: plain,
    members: byMember(`${ofChannel('cairn_channel_relation')} == 3`),
  },
  { text: 'follower', color: plain, members: `${byMember(scraped)} or ${lagAtLeader}` },
  { text: 'unknown', color: quiet, members: `${membersAtFault} or ${byMember(unscraped)}` },
];

/** Grafana would omit the column of a query without results. */
const orMissing = (values: string): string =>
  `${values} or NaN * ${byMember(`${scraped} or ${unscraped}`)}`;
const ofProcess = (series: string): string =>
  orMissing(byMember(`${series} and on (instance) ${scraped}`));

const ownLag = byMember(
  `${ofChannel('cairn_ledger_behind_blocks')} and ${hasLeader} and ${scraped}`,
);
const writeSeconds = `${rateOf(ofAny('cairn_store_persist_seconds_sum'))} / ${rateOf(ofAny('cairn_store_persist_seconds_count'))}`;

// The limits are those of CairnFollowerLags, CairnSlowDisk and CairnDiskAlmostFull.
const warningFrom = (from: number) => [...always(plain), { from, color: warning }];
const lowSpace = [...always(bad), { from: 512 * 2 ** 20, color: plain }];
const justStarted = [...always(warning), { from: 120, color: plain }];

export const membersPanel = (width: number): PlacedPanel =>
  table({
    title: 'Members',
    description:
      '"Uptime" is yellow for two minutes after a start. "Disk write" is the mean duration. A dash means that there is no measurement. If the leader is not scraped, another unscraped member is listed only while it has a problem.',
    width,
    unit: 'none',
    rowsBy: 'member',
    order: [{ field: 'member' }],
    queries: [
      [firstOf(['member'], ...roles.map(({ members }, at) => `0 * (${members}) + ${at}`)), ''],
      [orMissing(`${lagAtLeader} or ${ownLag}`), ''],
      [ofProcess(ofAny('cairn_store_disk_free_bytes')), ''],
      [ofProcess(writeSeconds), ''],
      [ofProcess(ofAny('cairn_transport_connected')), ''],
      [ofProcess(`clamp_min(time() - ${ofAny('process_start_time_seconds')}, 1)`), ''],
    ],
    columns: [
      { field: 'member', title: 'Member', unit: 'string' },
      {
        field: 'Value #A',
        title: 'Role',
        mappings: [words(Object.fromEntries(roles.entries()))],
        isColored: true,
      },
      { field: 'Value #F', title: 'Uptime', unit: 's', decimals: 0, thresholds: justStarted },
      { field: 'Value #B', title: 'Lag', unit: 'suffix:blocks', thresholds: warningFrom(65) },
      { field: 'Value #C', title: 'Disk free', unit: 'bytes', thresholds: lowSpace },
      { field: 'Value #D', title: 'Disk write', unit: 's', thresholds: warningFrom(0.5) },
      {
        field: 'Value #E',
        title: 'NATS',
        pixels: 115,
        mappings: [
          words({ 0: { text: 'disconnected', color: bad }, 1: { text: 'connected', color: good } }),
        ],
        isColored: true,
      },
    ],
  });
