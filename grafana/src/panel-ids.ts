/** Validates panel ids. The build does not check types, so an id can also be missing. */

interface NamedPanel {
  readonly id?: number | undefined;
  readonly title: string;
}

const isPanelId = (id: number | undefined): id is number =>
  id !== undefined && Number.isSafeInteger(id) && id > 0;

/** Throws unless every panel has its own id. The error suggests the next free id. */
export function checkPanelIds(
  dashboard: string,
  panels: readonly NamedPanel[],
  retiredIds: readonly number[] = [],
): void {
  const freeId = Math.max(0, ...retiredIds, ...panels.map(({ id }) => id).filter(isPanelId)) + 1;
  const invalid = (reason: string) =>
    new Error(`In ${dashboard}, ${reason}. Give the new panel the id ${freeId}.`);
  const owners = new Map(retiredIds.map((id) => [id, 'a removed panel']));
  for (const { id, title } of panels) {
    if (id === undefined) throw invalid(`"${title}" has no id`);
    if (!isPanelId(id)) throw invalid(`"${title}" has the invalid id ${id}`);
    if (owners.has(id)) throw invalid(`${owners.get(id)} and "${title}" both have the id ${id}`);
    owners.set(id, `"${title}"`);
  }
}
