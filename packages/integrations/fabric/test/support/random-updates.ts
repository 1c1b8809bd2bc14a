/** Random channel configuration updates, both valid and with a mistake somewhere. */
import {
  batchSize,
  type ConfigGroup,
  type ConfigPolicy,
  type ConfigValue,
  consensusType,
  roles,
  signaturePolicyEnvelope,
  values,
} from '../../src/configuration/values.ts';
import { certify, revoke } from './certificates.ts';
import {
  enroll,
  group,
  implicit,
  type Member,
  makeOrganization,
  makeUpdate,
  type Organization,
  organizationGroup,
  type Role,
  setsBetween,
  signatures,
  value,
} from './network.ts';

export type Random = () => number;

export function seeded(seed: number): Random {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

const from = <T>(random: Random, items: readonly T[]): T =>
  items[Math.floor(random() * items.length)]!;

type Edit = (group: ConfigGroup) => ConfigGroup;

/** Changes the group at a path. Missing groups are not created. */
export function edit(
  root: ConfigGroup,
  [name, ...rest]: readonly string[],
  change: Edit,
): ConfigGroup {
  if (name === undefined) return change(root);
  const below = root.groups.get(name);
  if (below === undefined) return root;
  return { ...root, groups: new Map([...root.groups, [name, edit(below, rest, change)]]) };
}

export const withValue =
  (key: string, item: ConfigValue): Edit =>
  (old) => ({ ...old, values: new Map([...old.values, [key, item]]) });
export const withPolicy =
  (key: string, item: ConfigPolicy): Edit =>
  (old) => ({ ...old, policies: new Map([...old.policies, [key, item]]) });
const withGroup =
  (key: string, item: ConfigGroup): Edit =>
  (old) => ({ ...old, groups: new Map([...old.groups, [key, item]]) });
const without = <T>(items: ReadonlyMap<string, T>, key: string | undefined): Map<string, T> =>
  new Map([...items].filter(([name]) => name !== key));

/** All possible signers, and the organizations that may be added. */
export interface Cast {
  readonly organizations: readonly Organization[];
  readonly newcomers: readonly Organization[];
  readonly others: readonly Member[];
}

/** Organizations of all kinds, some of which Fabric rejects. */
export function makeCast(): Cast {
  const organizations = ['OrdererMSP', 'Org1MSP', 'Org2MSP', 'Org3MSP'].map((id) =>
    makeOrganization(id),
  );
  const [, first] = organizations as [Organization, Organization];
  const root = certify({ name: 'root', isAuthority: true });
  const middle = certify({ name: 'middle', isAuthority: true, issuer: root });
  const lowest = certify({ name: 'lowest', isAuthority: true, issuer: middle });
  const shallow = certify({ name: 'shallow', isAuthority: true, pathLength: 0 });
  const below = certify({ name: 'below', isAuthority: true, issuer: shallow });
  const young = certify({ name: 'young', isAuthority: true, notBefore: new Date('2027-01-01') });
  const noKeyId = certify({ name: 'bare', isAuthority: true, hasKeyId: false });
  const high = certify({ name: 'high', isAuthority: true, isHighS: true });
  const forClients = certify({
    name: 'clients',
    isAuthority: true,
    purposes: ['1.3.6.1.5.5.7.3.2'],
  });
  const twin = certify({ name: 'twin', isAuthority: true });
  const sameKey = certify({ name: 'twin', isAuthority: true, key: twin.key });
  const unit = (name: string, certificate: Buffer = Buffer.alloc(0)) => ({ name, certificate });
  const intermediates = [middle.pem, lowest.pem];
  const org = makeOrganization;
  const revokedOne = org('RevokedMSP');
  const { admin } = revokedOne.members;
  const newcomers = [
    org('NewMSP'),
    org('DeepMSP', { roots: [root.pem], tlsRoots: [root.pem], intermediates }, lowest),
    org('InnerMSP', { roots: [root.pem], tlsRoots: [root.pem], intermediates }, middle),
    org('ShallowMSP', { roots: [shallow.pem], tlsRoots: [], intermediates: [below.pem] }, below),
    org('YoungMSP', {}, young),
    org('BareMSP', {}, noKeyId),
    org('HighMSP', {}, high),
    org('ClientsMSP', {}, forClients),
    org('TwinMSP', { roots: [twin.pem, sameKey.pem] }, twin),
    org('OldMSP', { nodeUnits: undefined }),
    org('NamedMSP', { nodeUnits: undefined, admins: [root.pem] }, root),
    org('UnitsMSP', { units: [unit('admin', root.pem)], roots: [root.pem] }, root),
    org(
      'TightMSP',
      {
        nodeUnits: {
          isEnabled: 1n,
          client: unit('client', root.pem),
          peer: unit('peer'),
          admin: unit('admin', root.pem),
          orderer: undefined,
        },
      },
      root,
    ),
    org('NowhereMSP', { roots: [] }),
    org('', {}),
    { ...org('Org1MSP'), mspId: 'Org1MSP' },
    {
      ...revokedOne,
      value: org(
        'RevokedMSP',
        { revocationLists: [revoke(revokedOne.root, [admin])] },
        revokedOne.root,
      ).value,
    },
  ];
  const { root: ofFirst } = first;
  const others = [
    enroll('Org1MSP', { name: 'no unit', issuer: ofFirst }),
    enroll('Org1MSP', { name: 'two units', issuer: ofFirst, units: ['admin', 'client'] }),
    enroll('Org1MSP', { name: 'high', issuer: ofFirst, units: ['admin'], isHighS: true }),
    enroll('Org1MSP', {
      name: 'old',
      issuer: ofFirst,
      units: ['admin'],
      notBefore: new Date('2025-01-01'),
    }),
    enroll('Org1MSP', {
      name: 'for clients',
      issuer: ofFirst,
      units: ['admin'],
      purposes: ['1.3.6.1.5.5.7.3.2'],
    }),
    enroll('Org1MSP', { name: 'authority', issuer: ofFirst, units: ['admin'], isAuthority: true }),
    enroll('Org1MSP', { name: 'forged', issuer: root, units: ['admin'] }),
    enroll('NoMSP', { name: 'stranger', issuer: root, units: ['admin'] }),
  ];
  return { organizations, newcomers, others };
}

const allRoles = Object.keys(roles) as (keyof typeof roles)[];

function randomPolicy(random: Random, cast: Cast): ConfigPolicy {
  const names = ['Admins', 'Readers', 'Writers', 'Endorsement', 'Nothing', '/Channel/Admins'];
  if (random() < 0.4)
    return implicit(from(random, ['ANY', 'ALL', 'MAJORITY']), from(random, names));
  const ids = [...cast.organizations, ...cast.newcomers].map(({ mspId }) => mspId);
  const signers = Array.from({ length: 1 + Math.floor(random() * 4) }, () => {
    const id = random() < 0.8 ? from(random, ids.slice(0, 4)) : from(random, ids);
    return [id, from(random, allRoles)] as const;
  });
  const policy = signatures(Math.floor(random() * 4), ...signers);
  if (random() > 0.3) return policy;
  // Nested, and sometimes with a signer that is not in the list.
  const read = signaturePolicyEnvelope.read(policy.policy!.value);
  const one = (signedBy: number) => ({ signedBy, outOf: undefined });
  const inner = {
    signedBy: undefined,
    outOf: { count: 1, rules: [one(0), one(signers.length - 1)] },
  };
  const last = one(random() < 0.1 ? signers.length : 0);
  const rule = { signedBy: undefined, outOf: { count: 2, rules: [inner, last] } };
  const { type } = policy.policy!;
  return { ...policy, policy: { type, value: signaturePolicyEnvelope.write({ ...read, rule }) } };
}

const modPolicies = [
  ...['Admins', 'Readers', 'Writers', 'Nothing', '', 'wrong name', '/Channel/Application/Admins'],
  ...['/Channel/Orderer/Admins', '/Channel/Readers', '/Channel/Nothing', 'Org1MSP/Admins'],
];

function randomEdit(random: Random, cast: Cast, root: ConfigGroup): ConfigGroup {
  const groupPaths = [
    ...[[], ['Orderer'], ['Application'], ['Orderer', 'OrdererMSP']],
    ...[...(root.groups.get('Application')?.groups.keys() ?? [])].map((name) => [
      'Application',
      name,
    ]),
  ];
  const groupPath = from(random, groupPaths);
  const at = (path: readonly string[], change: Edit): ConfigGroup => edit(root, path, change);
  const newcomer = from(random, cast.newcomers);
  const pick = <T>(items: ReadonlyMap<string, T>): string | undefined =>
    from(random, [...items.keys()]);
  const capability = (name: string) =>
    value(values.channel.Capabilities.write({ capabilities: new Map([[name, {}]]) }));
  const size = (): number => from(random, [0, 1, 10, 500, 10_000, 2 ** 21, 2 ** 32 - 1]);
  const edits: readonly (() => ConfigGroup)[] = [
    () =>
      at(
        ['Orderer'],
        withValue(
          'BatchSize',
          value(
            batchSize.write({
              maxMessageCount: size(),
              absoluteMaxBytes: size(),
              preferredMaxBytes: size(),
            }),
          ),
        ),
      ),
    () =>
      at(
        ['Orderer'],
        withValue(
          'BatchSize',
          value(
            batchSize.write({
              maxMessageCount: 1 + size(),
              absoluteMaxBytes: 2 ** 22,
              preferredMaxBytes: 2 ** 20,
            }),
          ),
        ),
      ),
    () => {
      const timeout = from(random, [
        '1s',
        '2s',
        '0s',
        '-1s',
        '1h2m',
        '500ms',
        'soon',
        '',
        '1.5s',
        '1',
      ]);
      return at(
        ['Orderer'],
        withValue('BatchTimeout', value(values.orderer.BatchTimeout.write({ timeout }))),
      );
    },
    () => {
      const type = random() < 0.9 ? 'etcdraft' : 'solo';
      const state = from(random, [0, 1]);
      return at(
        ['Orderer'],
        withValue('ConsensusType', value(consensusType.write({ type, state }))),
      );
    },
    () =>
      at(
        groupPath,
        withPolicy(
          from(random, ['Admins', 'Readers', 'Writers', 'New', 'Bad name']),
          randomPolicy(random, cast),
        ),
      ),
    () => at(groupPath, (old) => ({ ...old, modPolicy: from(random, modPolicies) })),
    () =>
      at(groupPath, (old) => {
        const key = pick(old.policies);
        const policy = old.policies.get(key ?? '');
        if (key === undefined || policy === undefined) return old;
        return withPolicy(key, { ...policy, modPolicy: from(random, modPolicies) })(old);
      }),
    () => at(groupPath, (old) => ({ ...old, policies: without(old.policies, pick(old.policies)) })),
    () => at(groupPath, (old) => ({ ...old, values: without(old.values, pick(old.values)) })),
    () => at(['Application'], (old) => ({ ...old, groups: without(old.groups, pick(old.groups)) })),
    () => at(['Application'], withGroup(newcomer.mspId || 'Empty', organizationGroup(newcomer))),
    () =>
      at(['Application'], withGroup('Twice', organizationGroup(from(random, cast.organizations)))),
    () =>
      at(
        from(random, [['Orderer'], []]),
        withGroup(from(random, ['More', 'OrdererMSP']), group({})),
      ),
    () => at(groupPath, withValue('MSP', value(newcomer.value))),
    () => {
      const peers = [{ host: `peer${Math.floor(random() * 9)}`, port: 7051 }];
      const bytes = values.applicationOrganization.AnchorPeers.write({ peers });
      return at(['Application', 'Org1MSP'], withValue('AnchorPeers', value(bytes)));
    },
    () => {
      const addresses = [`orderer${Math.floor(random() * 9)}:7050`];
      const bytes = values.ordererOrganization.Endpoints.write({ addresses });
      return at(['Orderer', 'OrdererMSP'], withValue('Endpoints', value(bytes)));
    },
    () => {
      const acls = new Map([['qscc/GetChainInfo', { policy: '/Channel/Application/Readers' }]]);
      return at(['Application'], withValue('ACLs', value(values.application.ACLs.write({ acls }))));
    },
    () =>
      at(
        from(random, [[], ['Orderer'], ['Application']]),
        withValue('Capabilities', capability(from(random, ['V2_0', 'V2_5', 'V1_1', 'V3_0']))),
      ),
    () => at(groupPath, withValue(from(random, ['Unknown', 'Consortium']), value(Buffer.alloc(0)))),
  ];
  return from(random, edits)();
}

/** Changes a version somewhere, or adds an element that its group does not list. */
function randomMistake(random: Random, root: ConfigGroup): ConfigGroup {
  const shift = (version: bigint): bigint =>
    version === 0n ? 1n : version + from(random, [-1n, 1n]);
  if (random() < 0.3 || root.groups.size === 0) {
    if (random() < 0.3) return withValue('Stray', value(Buffer.from('stray')))(root);
    return { ...root, version: shift(root.version) };
  }
  const key = from(random, [...root.groups.keys()]);
  return edit(root, [key], (below) => randomMistake(random, below));
}

function randomSigners(random: Random, cast: Cast): Member[] {
  const all = [...cast.organizations, ...cast.newcomers];
  const admins = cast.organizations.map(({ members }) => members.admin);
  if (random() < 0.6) return admins;
  const count = 1 + Math.floor(random() * 6);
  return Array.from({ length: count }, () => {
    if (random() < 0.2) return from(random, cast.others);
    if (random() < 0.6) return from(random, admins);
    const role = from(random, ['admin', 'client', 'peer', 'orderer'] satisfies Role[]);
    return from(random, all).members[role];
  });
}

/** A CONFIG_UPDATE for the channel with this configuration. */
export function randomUpdate(
  random: Random,
  cast: Cast,
  channelId: string,
  current: ConfigGroup,
): Buffer {
  let target = randomEdit(random, cast, current);
  while (random() < 0.2) target = randomEdit(random, cast, target);
  const sets = setsBetween(current, target);
  const update = {
    channelId: random() < 0.02 ? 'other' : channelId,
    readSet: random() < 0.08 ? randomMistake(random, sets.readSet) : sets.readSet,
    writeSet: random() < 0.08 ? randomMistake(random, sets.writeSet) : sets.writeSet,
  };
  const signers = randomSigners(random, cast);
  // The last signer uses another member's key.
  const [forger] = cast.others;
  const last = signers.pop()!;
  return makeUpdate(update, [...signers, random() < 0.05 ? { ...last, key: forger!.key } : last]);
}
