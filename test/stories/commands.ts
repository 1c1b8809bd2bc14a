/**
 * The commands that stories can use, each with a pattern and an action. A node argument is a name
 * such as `orderer3`, a list of names, `the leader`, `the others` (all but the first argument) or
 * `all`.
 */
import type { Cluster } from '../simulation/world/cluster.ts';
import { writeInitialLog } from './initial-log.ts';
import { tableOfEntries, tableOfTerms } from './logs.ts';
import type { Topic } from './recorder.ts';
import type { ClientRequest, StoryCluster } from './story-cluster.ts';

type Act = (storyCluster: StoryCluster) => void;

type Make = (...groups: string[]) => Act;

function namesIn(
  storyCluster: StoryCluster,
  words: string,
  besides: readonly string[] = [],
): string[] {
  if (words === 'the leader') return [storyCluster.leader];
  if (words === 'all') return storyCluster.names;
  if (words === 'the others') return storyCluster.names.filter((name) => !besides.includes(name));
  const names = words.split(/, | and /);
  for (const name of names) storyCluster.node(name);
  return names;
}

const each =
  (words: string, act: (storyCluster: StoryCluster, name: string) => void): Act =>
  (storyCluster) => {
    for (const name of namesIn(storyCluster, words)) act(storyCluster, name);
  };

const between =
  (
    from: string,
    to: string,
    act: (storyCluster: StoryCluster, from: string[], to: string[]) => void,
  ): Act =>
  (storyCluster) => {
    const first = namesIn(storyCluster, from);
    act(storyCluster, first, namesIn(storyCluster, to, first));
  };

const cutBothWays = (storyCluster: StoryCluster, from: string[], to: string[]): void => {
  storyCluster.setCut(from, to, true);
  storyCluster.setCut(to, from, true);
};

function requestsIn(text: string): ClientRequest[] {
  return [...text.matchAll(/"([^"]*)" as ([\w-]+)/g)].map(([, payload, id]) => ({
    id: id!,
    text: payload!,
  }));
}

const topics: Readonly<Record<string, readonly Topic[]>> = {
  nothing: [],
  elections: ['elections'],
  entries: ['entries'],
  'elections and entries': ['elections', 'entries'],
};

function tell(what: string): Act {
  const events = topics[what];
  if (events === undefined) throw new Error(`nothing is told of ${what}`);
  return (storyCluster) => {
    storyCluster.recorder.topics = new Set(events);
  };
}

const commands: readonly (readonly [RegExp, Make])[] = [
  // Processes and disks.
  [
    /^start (\d+) orderers, (orderer\d+) leads$/,
    (_, name) => (storyCluster) => storyCluster.startLedBy(name!),
  ],
  [/^prepare (\d+) orderers$/, () => () => {}],
  [
    /^give (orderer\d+) the log ([\d ]+), and term (\d+)$/,
    (name, terms, heardOf) => (storyCluster) =>
      writeInitialLog(storyCluster.cluster, name!, terms!.split(' ').map(Number), Number(heardOf)),
  ],
  [
    /^start (.+)$/,
    (names) => each(names!, (storyCluster, name) => storyCluster.node(name).start()),
  ],
  [/^kill (.+)$/, (names) => each(names!, (storyCluster, name) => storyCluster.node(name).crash())],
  [/^stop (.+)$/, (names) => each(names!, (storyCluster, name) => storyCluster.node(name).stop())],
  // Network.
  [
    /^cut the way from (.+) to (.+)$/,
    (from, to) =>
      between(from!, to!, (storyCluster, one, other) => storyCluster.setCut(one, other, true)),
  ],
  [/^cut (.+) from (.+)$/, (from, to) => between(from!, to!, cutBothWays)],
  [
    /^slow (.+) to (.+) by (\d+) ms$/,
    (from, to, ms) =>
      between(from!, to!, (storyCluster, one, other) => storyCluster.slow(one, other, Number(ms))),
  ],
  [/^heal the network$/, () => (storyCluster) => storyCluster.heal()],
  // Time.
  [
    /^let (.+), then (.+) time out first$/,
    (first, second) => (storyCluster) =>
      storyCluster.timeOutFirst(namesIn(storyCluster, first!), namesIn(storyCluster, second!)),
  ],
  [
    /^let (.+) time out first$/,
    (names) => (storyCluster) => storyCluster.timeOutFirst(namesIn(storyCluster, names!)),
  ],
  [/^run for (\d+) ms$/, (ms) => (storyCluster) => storyCluster.run(Number(ms))],
  [
    /^run until (.+)$/,
    (what) => (storyCluster) => storyCluster.until(what!, conditionOf(storyCluster, what!)),
  ],
  // Output.
  [/^tell (.+)$/, (what) => tell(what!)],
  // Clients and administrators.
  [
    /^submit ((?:"[^"]*" as [\w-]+(?:, )?)+)$/,
    (what) => (storyCluster) => storyCluster.submit(requestsIn(what!), storyCluster.leader),
  ],
  [
    /^make (.+) the voters$/,
    (names) => (storyCluster) => storyCluster.changeVoters(namesIn(storyCluster, names!)),
  ],
];

type Condition = () => boolean;

const conditions: readonly (readonly [
  RegExp,
  (storyCluster: StoryCluster, ...groups: string[]) => Condition,
])[] = [
  [/^(orderer\d+) leads$/, (storyCluster, name) => () => storyCluster.channel(name!).isLeader],
  [
    /^(orderer\d+) has voted for (orderer\d+)$/,
    (storyCluster, name, to) => {
      const id = storyCluster.channel(name!).membership.nodeNamed(to!);
      return () => storyCluster.channel(name!).status.vote === id;
    },
  ],
  [
    /^(orderer\d+) has index (\d+) on disk$/,
    (storyCluster, name, index) => () => storyCluster.hasOnDisk(name!, Number(index)),
  ],
  [/^all logs agree$/, (storyCluster) => () => storyCluster.isAgreed],
  [/^the client is told of ([\w-]+)$/, (storyCluster, id) => () => storyCluster.isSettled(id!)],
  [
    /^the change is made$/,
    (storyCluster) => () => storyCluster.isChangeMade && storyCluster.isAgreed,
  ],
];

function conditionOf(storyCluster: StoryCluster, what: string): Condition {
  for (const [pattern, make] of conditions) {
    const found = pattern.exec(what);
    if (found !== null) return make(storyCluster, ...found.slice(1));
  }
  throw new Error(`nothing is known of "${what}"`);
}

/** Returns the number of orderers that a story's first command requests. */
export function orderersIn(command: string): number {
  const count = /^(?:start|prepare) (\d+) orderers/.exec(command)?.[1];
  if (count === undefined)
    throw new Error('a story begins with "start" or "prepare", and how many orderers');
  return Number(count);
}

const tables: Readonly<Record<string, (cluster: Cluster) => string[]>> = {
  'show logs': tableOfEntries,
  'show terms': tableOfTerms,
};

/** Runs a command, and returns any output that it produces in addition to the recorded events. */
export function runCommand(storyCluster: StoryCluster, command: string): readonly string[] {
  const table = tables[command];
  if (table !== undefined) return table(storyCluster.cluster);
  for (const [pattern, make] of commands) {
    const found = pattern.exec(command);
    if (found === null) continue;
    make(...found.slice(1))(storyCluster);
    return [];
  }
  throw new Error(`unknown command "${command}"`);
}
