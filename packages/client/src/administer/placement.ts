/** Places voters on orderers, so that a channel survives the loss of any one site. */

/** Maps each orderer's name to its site, if it has declared one. */
export type Sites = ReadonlyMap<string, string | undefined>;

/** Ignores case, because counting one site as two would promise redundancy that does not exist. */
const siteKeyOf = (orderer: string, sites: Sites): string | undefined =>
  sites.get(orderer)?.toLowerCase();

/** The number of voters that a channel can lose while it keeps a quorum. */
const spareVoters = (voters: number): number => Math.ceil(voters / 2) - 1;

/**
 * Chooses the orderers with the fewest channels, breaking ties by name, but gives no site more
 * voters than the channel can lose unless there is no other choice. Updates the channel counts in
 * `held`, so that repeated calls spread channels evenly.
 */
export function placeChannel(
  held: Map<string, number>,
  replicas: number,
  sites: Sites = new Map(),
): string[] {
  const byLoad = [...held].sort(
    ([name, count], [otherName, otherCount]) =>
      count - otherCount || name.localeCompare(otherName, 'en', { numeric: true }),
  );
  // An unknown site is worse than a site with room, and better than a site that is certainly full.
  const excessOf = (name: string, at: number): number => {
    const site = siteKeyOf(name, sites);
    if (site === undefined) return 0.5;
    const voters = byLoad
      .slice(0, at + 1)
      .filter(([other]) => siteKeyOf(other, sites) === site).length;
    return Math.max(0, voters - Math.max(1, spareVoters(replicas)));
  };
  const chosen = byLoad
    .map(([name], at) => ({ name, excess: excessOf(name, at) }))
    .sort((one, other) => one.excess - other.excess)
    .slice(0, replicas)
    .map(({ name }) => name);
  for (const name of chosen) held.set(name, held.get(name)! + 1);
  return chosen.sort();
}

/**
 * Explains why a channel might not survive the loss of a site. Returns null if it survives, or if
 * none of its voters has a known site.
 */
export function siteRisk(channel: string, voters: readonly string[], sites: Sites): string | null {
  const votersIn = (site?: string) => voters.filter((name) => siteKeyOf(name, sites) === site);
  const unknown = votersIn(undefined);
  if (unknown.length === voters.length) return null;
  const site = voters
    .map((name) => siteKeyOf(name, sites))
    .find((each) => each !== undefined && votersIn(each).length > spareVoters(voters.length));
  if (site !== undefined) {
    return `${channel} stops if site ${sites.get(votersIn(site)[0]!)} is lost, because that site has ${votersIn(site).length} of its ${voters.length} voters: ${votersIn(site).join(', ')}.`;
  }
  if (unknown.length === 0) return null;
  return `${channel} might not survive the loss of a site, because the site of ${unknown.join(', ')} is unknown.`;
}
