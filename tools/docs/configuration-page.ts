/**
 * Generates `docs/reference/configuration.md` from the schemas of orderer settings and channel
 * definitions.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ordererFileSchema, variableName } from '@cairn/daemon/config';
import { z } from 'zod';
import { checkout } from '../checkout.ts';
import { code, generatedNote, sentence, table } from './markdown.ts';

/** The subset of JSON Schema that these schemas use. */
interface Node {
  readonly type?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly enum?: readonly string[];
  readonly const?: string;
  readonly anyOf?: readonly Node[];
  readonly items?: Node;
  readonly properties?: Readonly<Record<string, Node>>;
  readonly required?: readonly string[];
}

interface Leaf {
  readonly path: readonly string[];
  readonly node: Node;
  readonly required: boolean;
  /** Whether the section that contains the leaf may be omitted. */
  readonly isInOptional: boolean;
}

function leavesOf(
  node: Node,
  path: readonly string[],
  required: boolean,
  isInOptional = false,
): Leaf[] {
  const { properties } = node;
  if (properties === undefined) {
    const own = path.length === 0 ? [] : [{ path, node, required, isInOptional }];
    const item = node.items;
    if (item?.properties === undefined) return own;
    const inside = [...path.slice(0, -1), `${path.at(-1) ?? ''}[]`];
    return [...own, ...leavesOf(item, inside, required)];
  }
  return Object.entries(properties).flatMap(([key, inner]) =>
    leavesOf(
      inner,
      [...path, key],
      node.required?.includes(key) ?? false,
      path.length > 0 && !required,
    ),
  );
}

function typeOf({ type, enum: values, const: only, anyOf, items }: Node): string {
  if (values !== undefined) return values.map(code).join(', ');
  if (only !== undefined) return code(only);
  if (anyOf !== undefined) return anyOf.map(typeOf).join(' or ');
  return type === 'array'
    ? `list of ${items === undefined ? 'values' : typeOf(items)}`
    : (type ?? '');
}

const isSafe = (limit: number | undefined): limit is number =>
  limit !== undefined && Math.abs(limit) < Number.MAX_SAFE_INTEGER;

function rangeOf({ minimum, maximum }: Node): string {
  if (isSafe(minimum) && isSafe(maximum)) return `, ${minimum} to ${maximum}`;
  return isSafe(minimum) ? `, at least ${minimum}` : '';
}

function defaultOf({ path, node, required, isInOptional }: Leaf): string {
  const condition = isInOptional ? ` if ${code(path.slice(0, -1).join('.'))} is set` : '';
  if (node.default === undefined) return required ? `required${condition}` : 'none';
  return code(typeof node.default === 'string' ? node.default : JSON.stringify(node.default));
}

const common = (leaf: Leaf): string[] => [
  `${typeOf(leaf.node)}${rangeOf(leaf.node)}`,
  defaultOf(leaf),
  sentence(leaf.node.description ?? ''),
];

/** Channels can be set only in the file, because a list of objects has no environment variable. */
function ordererRow(leaf: Leaf): string[] {
  const { path } = leaf;
  const variable = path[0]?.startsWith('channels') ? '' : code(variableName(path));
  return [code(path.join('.')), variable, ...common(leaf)];
}

/** Settings that both listeners share are merged into one row with both names. */
function merged(rows: readonly string[][]): string[][] {
  const found = new Map<string, string[]>();
  for (const [key = '', variable = '', ...same] of rows) {
    const kind = [key.split('.').at(-1), ...same].join('\n');
    const [keys, variables] = found.get(kind) ?? [];
    const names = [keys, key].filter((each) => each !== undefined).join(', ');
    found.set(kind, [names, [variables, variable].filter(Boolean).join(', '), ...same]);
  }
  return [...found.values()];
}

const introduction = `# Configuration

This page lists the settings of an orderer and the fields of a channel definition.

## Orderer settings

Each orderer reads one YAML file, which you specify with \`cairn orderer --config FILE\` or \`CAIRN_CONFIG\`. Relative paths
are resolved from the directory of that file. Environment variables override the file, and take lists as comma-separated
values. Seed files must be readable only by their owner.

If the file contains an unknown key or an out-of-range value, the orderer exits with code 2, so a misspelled setting is
never silently ignored.

`;

const local = `
In a local cluster, \`cairn up\` manages the ports, the NATS address and the list of channels. You can edit all other
settings in \`.cairn/orderers/*.yaml\`. The orderers of a local cluster ignore your shell's \`CAIRN_*\` variables.

`;

const channels = `## Channel definition

Each channel is defined by a YAML file in \`channels/\`. The file is used only once, to create the genesis block. If you
edit the file afterward, Cairn reports the difference but does not apply it. To change a running channel, see
[Change a channel](../operations/maintain.md#change-a-channel).

A definition is rejected if it would allow a block larger than 640 KiB. For validation in your editor, use the JSON Schema
\`channels/channel.schema.json\`.

`;

const tuning = `
### Tune block cutting

The defaults rarely need tuning. If no block is in flight, the leader cuts a block without waiting for
\`batch.timeoutMs\`, so a lone transaction is not delayed. Transactions that arrive in the meantime form the next block.
The leader cuts it when the previous block commits, when it is full, or after \`batch.timeoutMs\`, whichever comes first.

| Goal | Change |
|---|---|
| Higher throughput | Submit more transactions concurrently, to fewer channels. Blocks then fill up by themselves. Raise \`batch.maxTransactions\` only if blocks reach that limit before they reach \`batch.preferredBytes\`. |
| Lower latency between distant orderers | Set \`batch.timeoutMs\` below their round-trip time, so that more blocks are in flight at once. Each additional block costs CPU time and disk space. |
| Smaller downloads for \`lookup\`, which fetches a whole block | Lower \`batch.preferredBytes\`, at the cost of bulk throughput. |
`;

export function configurationPage(): string {
  const orderer = z.toJSONSchema(ordererFileSchema, { io: 'input' }) as Node;
  const channelSchema = join(checkout, 'channels', 'channel.schema.json');
  const channel = JSON.parse(readFileSync(channelSchema, 'utf8')) as Node;
  const note = generatedNote(
    'packages/daemon/src/config-schema.ts and channels/channel.schema.json',
  );
  const ordererTable = table(
    ['Key', 'Environment variable', 'Type', 'Default', 'Description'],
    merged(leavesOf(orderer, [], false).map(ordererRow)),
  );
  const channelTable = table(
    ['Key', 'Type', 'Default', 'Description'],
    leavesOf(channel, [], false).map((leaf) => [code(leaf.path.join('.')), ...common(leaf)]),
  );
  return `${note}${introduction}${ordererTable}${local}${channels}${channelTable}${tuning}`;
}
