/** Parses the subset of the Prometheus text format that Cairn emits. */

export type Samples = ReadonlyMap<string, number>;

/** Keys include the labels verbatim, as in `cairn_raft_term{channel="mychannel"}`. */
export function parseMetrics(text: string): Samples {
  const samples = new Map<string, number>();
  for (const line of text.split('\n')) {
    if (line === '' || line.startsWith('#')) continue;
    const at = line.lastIndexOf(' ');
    samples.set(line.slice(0, at), Number(line.slice(at + 1)));
  }
  return samples;
}
