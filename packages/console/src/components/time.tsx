/** Shows a time in the browser's time zone, followed by its UTC offset. The tooltip shows UTC. */
import { localIsoText, zoneText } from '../text/format.ts';

export function Time({ atMs }: { readonly atMs: number }) {
  const utc = new Date(atMs).toISOString();
  return (
    <time dateTime={utc} title={utc}>
      {localIsoText(atMs).replace('T', ' ')} <span class="zone">{zoneText(atMs)}</span>
    </time>
  );
}
