import {
  addNode,
  type ChannelConfig,
  changeSettings,
  checkSuccession,
  type Member,
  type Node,
  nextNodes,
  nodeNameOf,
  nodeOf,
  proposersOf,
  raftConfOf,
  votersOf,
} from '@cairn/ledger';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { expectReturned, expectThrown } from '../expect-code.ts';
import { config, memberOf } from '../sample.ts';

const ids = (nodes: readonly Node[]) => nodes.map((node) => node.id);
const [first, second, third] = config.members as [Member, Member, Member];
const always = () => true;

/** Member 3 is replaced by a new member, and member 2 becomes a learner. */
const settled = changeSettings(config, {
  members: [first, { ...second, role: 'learner' }, memberOf(4)],
});
const joined = addNode(settled, { name: memberOf(4).name, directory: 104 });
const joint = nextNodes(joined, always)!;
const done = nextNodes(joint, always)!;

describe('nodes follow the members', () => {
  test('a settings change leaves the nodes unchanged', () => {
    expect(settled.nodes).toEqual(config.nodes);
  });

  test("a new node has the next id, its member's key, and no vote", () => {
    expect(joined.nodes.at(-1)).toEqual({
      id: 4,
      name: 'orderer4',
      key: memberOf(4).key,
      directory: 104,
      votes: false,
    });
    expect(joined.nextNodeId).toBe(5);
  });

  test('a leaving voter keeps its vote until its replacement is ready', () => {
    const waiting = nextNodes(joined, () => false)!;
    expect(ids(votersOf(waiting))).toEqual([1, 2]);
    expect(nextNodes(nextNodes(waiting, always)!, () => false)).toBeNull();
  });

  test('voters change in two steps, and the second step drops the nodes that left', () => {
    expect([ids(votersOf(joint)), joint.outgoing]).toEqual([
      [1, 4],
      [1, 2, 3],
    ]);
    expect([ids(done.nodes), ids(votersOf(done)), done.outgoing]).toEqual([[1, 2, 4], [1, 4], []]);
    expect(nextNodes(done, always)).toBeNull();
  });

  test('Raft gets both voter sets during the change', () => {
    const none = { outgoing: [], learners: [], learnersNext: [] };
    expect(raftConfOf(config)).toEqual({ ...none, voters: [1, 2, 3] });
    expect(raftConfOf(joined)).toEqual({ ...none, voters: [1, 2, 3], learners: [4] });
    const both = { voters: [1, 4], outgoing: [1, 2, 3], learnersNext: [2] };
    expect(raftConfOf(joint)).toEqual({ ...none, ...both });
    expect(raftConfOf(done)).toEqual({ ...none, voters: [1, 4], learners: [2] });
  });

  test('voters of either set may propose during the change', () => {
    expect(ids(proposersOf(joint))).toEqual([1, 2, 3, 4]);
    expect(ids(proposersOf(done))).toEqual([1, 4]);
    expect([nodeNameOf(joint, 3), nodeNameOf(done, 3)]).toEqual(['orderer3', null]);
  });

  test('a node that lost its data directory remains a voter until its replacement is ready', () => {
    const replaced = addNode(config, { name: third.name, directory: 7 });
    expect(nextNodes(replaced, () => false)).toBeNull();
    const exchange = nextNodes(replaced, always)!;
    expect(ids(votersOf(exchange))).toEqual([1, 2, 4]);
    expect(ids(nextNodes(exchange, always)!.nodes)).toEqual([1, 2, 4]);
    const lostAgain = addNode(replaced, { name: third.name, directory: 8 });
    expect(ids(lostAgain.nodes)).toEqual([1, 2, 3, 5]);
  });
});

/** Covers any sequence of changes, with members becoming ready in any order. */
test('every step of a membership change is valid, and keeps at least the old or the requested voter count, whichever is lower', async () => {
  const requested = fc.subarray([1, 2, 3, 4, 5, 6], { minLength: 1 });
  const step = fc.record({ requested, ready: fc.subarray([1, 2, 3, 4, 5, 6]) });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      let now = config;
      let directory = 1_000;
      const take = (next: ChannelConfig | null): boolean => {
        if (next === null) return false;
        expect(checkSuccession(now, next)).toBeNull();
        const fewest = Math.min(votersOf(now).length, next.members.length);
        expect(votersOf(next).length).toBeGreaterThanOrEqual(fewest);
        now = next;
        return true;
      };
      const follow = (isReady: (node: Node) => boolean) => {
        while (take(nextNodes(now, isReady))) {
          // Step until the change is complete.
        }
      };
      for (const { requested, ready } of steps) {
        const members = requested.map((id) => memberOf(id));
        if (members.map(({ name }) => name).join() !== now.members.map(({ name }) => name).join()) {
          take(changeSettings(now, { members }));
        }
        for (const { name } of members) {
          if (nodeOf(now, name) === undefined) take(addNode(now, { name, directory: directory++ }));
        }
        follow(({ name }) => ready.includes(Number(name.slice('orderer'.length))));
      }
      follow(always);
      expect(
        votersOf(now)
          .map(({ name }) => name)
          .sort(),
      ).toEqual(now.members.map(({ name }) => name));
    }),
  );
});

describe('the rules for consecutive configurations', () => {
  const [one, two, three] = config.nodes as [Node, Node, Node];
  const newcomer = joined.nodes.at(-1)!;
  const rejected: [string, ChannelConfig, ChannelConfig][] = [
    ['the same once more', config, config],
    ['another channel', config, { ...config, channel: 'other' as ChannelConfig['channel'] }],
    ['another creation time', config, { ...config, createdMs: 1 }],
    ['settings and nodes at once', config, { ...settled, nodes: [one, two] }],
    ['a smaller nextNodeId', done, { ...done, nextNodeId: 4 }],
    ['an id left out', settled, { ...joined, nextNodeId: 6 }],
    [
      'a new node that votes',
      settled,
      { ...joined, nodes: [one, two, three, { ...newcomer, votes: true }] },
    ],
    ['a node for nobody', config, { ...joined, members: config.members }],
    ['a removed id given again', done, { ...done, nodes: [one, three] }],
    [
      'another directory for an id',
      config,
      { ...config, nodes: [one, two, { ...three, directory: 9 }] },
    ],
    ['a voter dropped', config, { ...config, nodes: [one, two] }],
    [
      'a vote taken in one step',
      config,
      { ...config, nodes: [one, two, { ...three, votes: false }] },
    ],
    ['outgoing that is not the previous voters', joined, { ...joint, outgoing: [1, 2] }],
    [
      'fewer voters than there were',
      config,
      { ...config, nodes: [one, two, { ...three, votes: false }], outgoing: [1, 2, 3] },
    ],
    ['anything but the end of an exchange', joint, { ...done, nextNodeId: 9 }],
    ['settings during an exchange', joint, { ...joint, frozen: true }],
  ];

  test.each(rejected)('reject %s', (_, previous, next) => {
    expectReturned(checkSuccession(previous, next), 'CONFIG_CHANGE');
  });

  test('allow every step of a membership change, and a plain settings change', () => {
    const steps = [config, settled, joined, joint, done];
    for (const [at, next] of steps.slice(1).entries()) {
      expect(checkSuccession(steps[at]!, next)).toBeNull();
    }
    const faster = { batch: { ...config.batch, timeoutMs: 20 } };
    expect(checkSuccession(config, changeSettings(config, faster))).toBeNull();
    expectThrown(() => changeSettings(joint, faster), 'CONFIG_CHANGE');
    expectThrown(() => changeSettings(config, { members: [] }), 'CONFIG_MEMBERS');
    expectThrown(() => addNode(config, { name: memberOf(4).name, directory: 5 }), 'CONFIG_CHANGE');
  });
});
