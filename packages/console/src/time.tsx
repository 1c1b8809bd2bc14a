/** Shows a time in the browser's time zone, with the zone, and in UTC as a tooltip. */
import { timeText } from './text.ts';

export function Time({ atMs }: { readonly atMs: number }) {
  const utc = new Date(atMs).toISOString();
  return (
    <time dateTime={utc} title={utc}>
      {timeText(atMs)}
    </time>
  );
}
