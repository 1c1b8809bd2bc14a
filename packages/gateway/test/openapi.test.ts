/** Rules for all routes. `test/cli/generated-clients.long.test.ts` runs the generators. */
import { rejection } from '@cairn/transport';
import { expect, onTestFinished, test } from 'vitest';
import { routes } from '../src/gateway.ts';
import { openapiOf } from '../src/openapi.ts';
import { respondOn, serveGateway, subjects } from './support/served-gateway.ts';

type Node = Readonly<Record<string, unknown>>;

const nodesIn = (value: unknown): Node[] =>
  typeof value === 'object' && value !== null
    ? [value as Node, ...Object.values(value).flatMap(nodesIn)]
    : [];

const nodes = nodesIn(openapiOf(routes, '0.0.0'));

test('every integer is declared as int64 unless its maximum fits in 32 bits', () => {
  const integers = nodes.filter(({ type }) => [type].flat().includes('integer'));
  const narrow = integers.filter(({ format }) => format !== 'int64');
  expect(integers.length).toBeGreaterThan(narrow.length);
  expect(narrow.filter(({ maximum }) => Number(maximum) >= 2 ** 31)).toEqual([]);
});

test('only the batch outcome uses anyOf, because anyOf becomes an empty class in C#', () => {
  const anyOf = ['Receipt', 'Refusal'].map((id) => ({ $ref: `#/components/schemas/${id}` }));
  expect(nodes.filter((node) => 'anyOf' in node)).toEqual([{ anyOf }]);
});

test('only the batch outcome uses allOf, because an allOf of patterns becomes invalid TypeScript', () => {
  const { schemas } = Object(openapiOf(routes, '0.0.0')).components;
  expect(nodes.filter((node) => 'allOf' in node)).toEqual([schemas.Outcome]);
});

test('a batch outcome lists the fields of both receipts and rejections', () => {
  const { schemas } = Object(openapiOf(routes, '0.0.0')).components;
  const [fields] = schemas.Outcome.allOf;
  expect(Object.keys(fields.properties)).toEqual(expect.arrayContaining(['block', 'error']));
});

test('an atomic batch documents its items and conflicts', () => {
  const { schemas } = Object(openapiOf(routes, '0.0.0')).components;
  const fields = ['id', 'key', 'after', 'text', 'payload', 'author', 'signature'];
  expect(Object.keys(schemas.AtomicItem.properties)).toEqual(fields);
  expect(schemas.BatchConflict.required).toEqual(
    expect.arrayContaining(['id', 'block', 'index', 'sameBytes']),
  );
});

test('every body has one media type, because generated clients confuse two types', () => {
  const types = nodes.flatMap(({ content }) => (content ? [Object.keys(content)] : []));
  expect(types).toContainEqual(['application/octet-stream']);
  expect(types.filter(({ length }) => length !== 1)).toEqual([]);
});

test('the parameters of an operation have distinct names in generated code', () => {
  const operations = nodes.filter((node) => 'operationId' in node);
  const collisions = operations.flatMap(({ operationId, parameters }) => {
    const names = (parameters as Node[]).map(({ name }) =>
      `${name}`.toLowerCase().replace(/[^a-z0-9]/g, ''),
    );
    return names.filter((name, at) => names.indexOf(name) < at).map((name) => [operationId, name]);
  });
  expect(operations).toHaveLength(routes.length);
  expect(collisions).toEqual([]);
});

test('every read of a removed channel returns 410, and declares that status', async () => {
  const [channel, channelId] = ['mychannel', 'ab'.repeat(32)];
  const served = await serveGateway({ pinnedIdOf: () => channelId });
  onTestFinished(() => served.close());
  respondOn(served.orderers, subjects.watch(channel), () =>
    rejection('CHANNEL_REMOVED', { channel, channelId }),
  );
  const values: Record<string, string> = { channel, channelId, tile: '0/000' };
  const reads = routes.filter(({ method, path }) => method === 'GET' && path.includes('{channel}'));
  const results = await Promise.all(
    reads.map(async ({ path, operationId, errorStatuses }) => {
      const filled = path.replace(/{(\w+)}/g, (_, name) => values[name] ?? '1');
      const query = operationId.endsWith('ById') ? '?id=1' : '';
      const response = await fetch(new URL(filled + query, served.url));
      await response.body?.cancel();
      return `${path} ${response.status} ${errorStatuses.includes(410)}`;
    }),
  );
  expect(results).toEqual(reads.map(({ path }) => `${path} 410 true`));
});
