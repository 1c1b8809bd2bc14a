/**
 * Chooses the orderers with the fewest channels, breaking ties by name. Updates their channel
 * counts in `held`, so that repeated calls spread channels evenly.
 */
export function placeChannel(held: Map<string, number>, replicas: number): string[] {
  const byLoad = [...held].sort(
    ([name, count], [otherName, otherCount]) =>
      count - otherCount || name.localeCompare(otherName, 'en', { numeric: true }),
  );
  const chosen = byLoad.slice(0, replicas).map(([name]) => name);
  for (const name of chosen) held.set(name, held.get(name)! + 1);
  return chosen.sort();
}
