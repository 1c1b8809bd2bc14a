import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Sites, startSites } from '../support/sites.ts';
import { until } from '../support/until.ts';

let sites: Sites;

beforeAll(async () => {
  sites = await startSites();
});

afterAll(() => sites?.close());

test('a cut link closes the route between two sites until the link is repaired', async () => {
  sites.cut('orderer1', 'orderer2');
  await until('the route closes', async () => (await sites.countRoutes('orderer1')) === 1, 60_000);
  expect(await sites.countRoutes('orderer3')).toBe(2);
  sites.heal();
  await sites.waitForMesh();
});
