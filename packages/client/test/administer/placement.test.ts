import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { placeChannel, siteRisk } from '../../src/administer/placement.ts';

const orderersOf = (counts: readonly number[]): Map<string, number> =>
  new Map(counts.map((count, at) => [`orderer${at + 1}`, count]));

test('a hundred channels are spread evenly, whatever the number of replicas', () => {
  for (let size = 1; size <= 9; size++) {
    for (let replicas = 1; replicas <= size; replicas++) {
      const held = orderersOf(Array(size).fill(0));
      const isEven = Array.from({ length: 100 }, () => {
        const chosen = new Set(placeChannel(held, replicas));
        const spread = Math.max(...held.values()) - Math.min(...held.values());
        return chosen.size === replicas && spread <= 1;
      });
      expect(isEven, `${replicas} replicas on ${size} orderers`).not.toContain(false);
    }
  }
});

test('new channels go to the orderers with the fewest channels until all have the same number', () => {
  const held = orderersOf([20, 20, 20, 0, 0]);
  for (let channel = 0; channel < 100; channel++) placeChannel(held, 3);
  expect([...held.values()]).toEqual([72, 72, 72, 72, 72]);
});

const sitesOf = (sites: readonly (string | undefined)[]) =>
  new Map(sites.map((site, at) => [`orderer${at + 1}`, site]));

test('a channel survives the loss of any site whenever some placement does', async () => {
  const orderer = fc.record({ site: fc.constantFrom('a', 'b', 'c', 'd'), count: fc.nat(3) });
  const orderers = fc.array(orderer, { minLength: 7, maxLength: 10 });
  await fc.assert(
    fc.property(orderers, fc.integer({ min: 3, max: 7 }), (all, replicas) => {
      const sites = sitesOf(all.map(({ site }) => site));
      const chosen = placeChannel(orderersOf(all.map(({ count }) => count)), replicas, sites);
      const spare = replicas - (Math.floor(replicas / 2) + 1);
      const counts = (names: readonly string[]) =>
        [...'abcd'].map((site) => names.filter((name) => sites.get(name) === site).length);
      const room = counts([...sites.keys()]).reduce((sum, each) => sum + Math.min(each, spare), 0);
      const survives = Math.max(...counts(chosen)) <= spare;
      expect(new Set(chosen).size).toBe(replicas);
      expect(survives).toBe(room >= replicas);
      expect(siteRisk('a', chosen, sites) === null).toBe(survives);
    }),
  );
});

test('channels are spread evenly over the orderers within each site', () => {
  const held = orderersOf([0, 0, 0, 0, 0, 0]);
  for (let channel = 0; channel < 10; channel++) placeChannel(held, 3, sitesOf([...'aabbcc']));
  expect([...held.values()]).toEqual([5, 5, 5, 5, 5, 5]);
});

test('an unknown site is used before a full one, and is never reported as safe', () => {
  const sites = sitesOf(['a', 'a', undefined, 'b']);
  const chosen = placeChannel(orderersOf([0, 0, 9, 9]), 3, sites);
  expect(chosen).toEqual(['orderer1', 'orderer3', 'orderer4']);
  expect(siteRisk('c', chosen, sites)).toContain('the site of orderer3 is unknown');
  expect(siteRisk('c', ['orderer1', 'orderer2', 'orderer3'], sites)).toBe(
    'c stops if site a is lost, because that site has 2 of its 3 voters: orderer1, orderer2.',
  );
  expect(siteRisk('c', chosen, new Map())).toBeNull();
});

test('site names that differ only in case are one site', () => {
  const sites = new Map(
    ['Rome', 'rome', 'oslo', 'bern'].map((site, at) => [`orderer${at + 1}`, site]),
  );
  expect(siteRisk('c', ['orderer1', 'orderer2', 'orderer3'], sites)).toContain('site Rome is lost');
  expect(placeChannel(orderersOf([0, 0, 0, 0]), 3, sites)).not.toContain('orderer2');
});
