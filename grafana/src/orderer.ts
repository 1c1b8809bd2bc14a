/** The orderer dashboard: leadership, event loop, memory, disk, NATS connection and REST API. */
import { always, bad, good, neverMapping, plain, warning, words, yesOrNo } from './colors.ts';
import type { Frame } from './frame.ts';
import type { Section } from './layout.ts';
import { graph, stat, timeline } from './panels.ts';
import {
  labeled,
  type MetricName,
  maxBy,
  ofAny,
  ofOrderer,
  quantileOf,
  rateOf,
  sumBy,
  withoutNaN,
} from './selectors.ts';

const each = '{{instance}}';
const perOrderer = (expression: string): string => maxBy(['instance'], expression);

/** A zero for each orderer that was scraped within the last day, but cannot be scraped now. */
const stopped = `(${perOrderer(`${ofAny('up')} == 0`)} and on (instance) last_over_time(${ofOrderer('cairn_transport_connected')}[1d]))`;

const expiryThresholds = [
  { from: null, color: bad },
  { from: 86_400, color: warning },
  { from: 1_209_600, color: good },
];

const now: Section = {
  row: { id: 1, title: 'Now' },
  height: 5,
  panels: [
    stat({
      id: 2,
      title: 'Channels led',
      description: 'Number of channels that each orderer leads.',
      width: 7,
      unit: 'none',
      queries: [[sumBy(['instance'], ofOrderer('cairn_raft_is_leader')), each]],
      thresholds: always(plain),
      shows: 'both',
    }),
    stat({
      id: 3,
      title: 'Connected to NATS',
      description: 'A disconnected or stopped orderer receives no requests and does not vote.',
      width: 7,
      unit: 'none',
      queries: [[`${perOrderer(ofOrderer('cairn_transport_connected'))} or ${stopped}`, each]],
      mappings: [yesOrNo],
      thresholds: [
        { from: null, color: bad },
        { from: 1, color: good },
      ],
      shows: 'both',
    }),
    stat({
      id: 4,
      title: 'Up for',
      description: 'Time since the process started; the shortest of the selected orderers.',
      width: 3,
      unit: 'dtdurations',
      decimals: 0,
      queries: [[`time() - max(${ofOrderer('process_start_time_seconds')})`, 'up']],
      thresholds: always(plain),
    }),
    stat({
      id: 5,
      title: 'Version',
      description: 'Several versions are normal only during an upgrade.',
      width: 3,
      unit: 'none',
      queries: [
        [
          `count by (version) (${ofOrderer('cairn_build_info')}) or on () ${labeled('vector(0)', 'version', 'unknown')}`,
          '{{version}}',
        ],
      ],
      thresholds: always(plain),
      shows: 'name',
    }),
    stat({
      id: 6,
      title: 'Credentials expire in',
      description:
        'Time until the earliest NATS credentials and the earliest certificate expire. NKeys never expire.',
      width: 4,
      unit: 's',
      queries: [
        [
          `min(${ofOrderer('cairn_transport_credentials_expire_timestamp_seconds')}) - time()`,
          'credentials',
        ],
        [
          `min(${ofOrderer('cairn_transport_certificate_expire_timestamp_seconds')}) - time()`,
          'certificate',
        ],
      ],
      shows: 'both',
      mappings: [neverMapping],
      thresholds: expiryThresholds,
    }),
  ],
};

const work: Section = {
  row: { id: 7, title: 'Process' },
  height: 8,
  panels: [
    graph({
      id: 8,
      title: 'Event loop lag',
      description:
        'Delay of tasks on the event loop: 99th percentile since the last scrape. An idle process shows about 0.001 s.',
      width: 8,
      unit: 's',
      queries: [
        [perOrderer(ofOrderer('nodejs_eventloop_lag_p99_seconds')), '{{instance}} p99'],
        [perOrderer(ofOrderer('nodejs_eventloop_lag_mean_seconds')), '{{instance}} mean'],
      ],
    }),
    graph({
      id: 9,
      title: 'CPU',
      description: 'CPU time of each process; 100 % is one core.',
      width: 8,
      unit: 'percentunit',
      queries: [[perOrderer(rateOf(ofOrderer('process_cpu_seconds_total'))), each]],
    }),
    graph({
      id: 10,
      title: 'Memory',
      description: 'Resident memory of the process, and the part that the JavaScript heap uses.',
      width: 8,
      unit: 'bytes',
      queries: [
        [perOrderer(ofOrderer('process_resident_memory_bytes')), '{{instance}} resident'],
        [perOrderer(ofOrderer('nodejs_heap_size_used_bytes')), '{{instance}} heap'],
      ],
    }),
  ],
};

const persistBuckets = ofOrderer('cairn_store_persist_seconds_bucket');

const disk: Section = {
  row: { id: 11, title: 'Disk' },
  height: 8,
  panels: [
    graph({
      id: 12,
      title: 'Disk transaction time',
      description:
        'Duration of a disk transaction, which covers all channels and delays every commit. Shows p99 per orderer and the overall p50.',
      width: 6,
      unit: 's',
      queries: [
        [withoutNaN(quantileOf(0.99, ['instance'], persistBuckets)), each],
        [withoutNaN(quantileOf(0.5, [], persistBuckets)), 'p50'],
      ],
      noData: 'No disk writes reported.',
    }),
    graph({
      id: 13,
      title: 'Data',
      description: 'Size of the data files.',
      width: 6,
      unit: 'bytes',
      queries: [[perOrderer(ofOrderer('cairn_store_disk_bytes')), each]],
    }),
    graph({
      id: 14,
      title: 'Free',
      description:
        'Free bytes on the file system of the data file, free bytes above the reserve, and how much the file can grow before it reaches its size limit.',
      width: 6,
      unit: 'bytes',
      queries: [
        [perOrderer(ofOrderer('cairn_store_disk_free_bytes')), each],
        [perOrderer(ofOrderer('cairn_store_disk_room_bytes')), '{{instance}} above the reserve'],
        [
          `${perOrderer(ofOrderer('cairn_store_file_limit_bytes'))} - ${perOrderer(ofOrderer('cairn_store_disk_bytes'))}`,
          '{{instance}} below the file size limit',
        ],
      ],
    }),
    graph({
      id: 15,
      title: 'Days left',
      description: 'Days until free space reaches the reserve, at the recent growth rate.',
      width: 6,
      unit: 'short',
      decimals: 0,
      queries: [[withoutNaN(perOrderer(ofOrderer('cairn_store_disk_left_days'))), each]],
      noData: 'No estimate yet. It needs an hour of growth.',
    }),
  ],
};

const nats: Section = {
  row: { id: 16, title: 'NATS' },
  height: 8,
  panels: [
    graph({
      id: 17,
      title: 'Frames between orderers',
      description: 'Frames per second, in and out, by kind.',
      width: 8,
      unit: 'cps',
      queries: [[sumBy(['kind'], rateOf(ofOrderer('cairn_transport_messages_total'))), '{{kind}}']],
    }),
    graph({
      id: 18,
      title: 'Dropped',
      description: 'Messages dropped or rejected per second, by reason.',
      width: 8,
      unit: 'cps',
      queries: [
        [sumBy(['reason'], rateOf(ofOrderer('cairn_transport_dropped_total'))), '{{reason}}'],
      ],
    }),
    graph({
      id: 19,
      title: 'Incompatible releases',
      description:
        'The frame version of each member whose messages an orderer cannot decode. Empty when all releases are compatible.',
      width: 8,
      unit: 'none',
      queries: [
        [
          maxBy(['instance', 'peer'], ofOrderer('cairn_raft_unread_peer_version')),
          '{{instance}} cannot read {{peer}}',
        ],
      ],
      noData: 'No incompatible releases reported.',
    }),
  ],
};

const network: Section = {
  row: { id: 20, title: 'Network' },
  height: 8,
  panels: [
    timeline({
      id: 21,
      title: 'NATS server',
      description:
        'The server through which each orderer reaches the other members. An orderer leaves its preferred server only while that server is unavailable.',
      width: 10,
      unit: 'short',
      queries: [
        [
          maxBy(
            ['instance', 'server'],
            ofOrderer('cairn_transport_server_info', 'connection="members"'),
          ),
          '{{instance}} on {{server}}',
        ],
      ],
      mappings: [words({ '1': { text: 'connected', color: good } })],
    }),
    graph({
      id: 22,
      title: 'Reachable NATS servers',
      description:
        "Number of servers that each orderer's server reaches, including itself. It drops when a server or a route fails.",
      width: 7,
      unit: 'short',
      decimals: 0,
      steps: true,
      queries: [[perOrderer(ofOrderer('cairn_transport_reachable_servers')), each]],
    }),
    graph({
      id: 23,
      title: 'Silent peers',
      description:
        'Time since each orderer last heard from another member. Empty while all members are heard. Two running orderers that report each other have lost the route between their NATS servers.',
      width: 7,
      unit: 's',
      queries: [
        [
          `${maxBy(['instance', 'peer'], ofOrderer('cairn_transport_peer_silent_seconds'))} > 5`,
          '{{instance}} does not hear {{peer}}',
        ],
      ],
      noData: 'No silent peers reported.',
    }),
  ],
};

/** Ignores the selected orderers, because standalone gateways are not among them. */
const ofHttp: (metric: MetricName, more?: string) => string = ofAny;
const responses = (more = ''): string => rateOf(ofHttp('cairn_http_requests_total', more));
/** Every REST API exports this metric, so a default that is based on it is empty without a scrape. */
const failingIssuers = `max(${ofHttp('cairn_http_failing_issuers')})`;

const rest: Section = {
  row: { id: 24, title: 'REST API' },
  height: 8,
  panels: [
    graph({
      id: 25,
      title: 'HTTP responses',
      description: 'Responses per second from all orderers and gateways, by status.',
      width: 8,
      unit: 'reqps',
      queries: [[sumBy(['status'], responses()), '{{status}}']],
      noData: 'No requests reported.',
    }),
    graph({
      id: 26,
      title: 'Failed HTTP requests',
      description:
        'Error responses per second, by operation and status. 401 is a missing or invalid token, 403 a missing permission, and 429 a limit.',
      width: 8,
      unit: 'reqps',
      queries: [
        [
          `${sumBy(['operation', 'status'], responses('status=~"[45].."'))} > 0`,
          '{{status}} {{operation}}',
        ],
      ],
      noData: 'No failed requests reported.',
    }),
    stat({
      id: 27,
      title: 'HTTPS expires in',
      description: 'Time until the earliest HTTPS certificate expires. "never" without HTTPS.',
      width: 4,
      unit: 's',
      queries: [
        [
          `min(${ofHttp('cairn_http_certificate_expire_timestamp_seconds')}) - time() or ${failingIssuers} + 1 / 0`,
          'certificate',
        ],
      ],
      mappings: [neverMapping],
      thresholds: expiryThresholds,
    }),
    stat({
      id: 28,
      title: 'Access problems',
      description:
        'Access log lines that were dropped in the last hour, identity providers whose keys cannot be refreshed, and REST APIs that reject every request because of an unusable token file.',
      width: 4,
      unit: 'short',
      decimals: 0,
      queries: [
        [
          `sum(increase(${ofHttp('cairn_http_access_log_dropped_total')}[1h])) or 0 * ${failingIssuers}`,
          'dropped lines',
        ],
        [failingIssuers, 'failing issuers'],
        [`sum(${ofHttp('cairn_http_auth_unavailable')})`, 'closed APIs'],
      ],
      shows: 'both',
      thresholds: [
        { from: null, color: good },
        { from: 1, color: bad },
      ],
    }),
  ],
};

export const orderer: Frame = {
  uid: 'cairn-orderer',
  title: 'Cairn: orderer',
  description: 'One or several orderer processes.',
  variables: ['instance'],
  sections: [now, work, disk, nats, network, rest],
};
