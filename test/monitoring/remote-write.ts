/** Stores past samples in Prometheus or VictoriaMetrics, through the remote write protocol. */

export interface StoredSeries {
  /** A metric's name with its labels, as in a selector. */
  readonly series: string;
  /** The Unix time of the first value. */
  readonly start: number;
  readonly intervalSeconds: number;
  /** As in promtool, `_` is a missing sample, and `stale` is a staleness marker. */
  readonly values: readonly (number | 'stale' | '_')[];
}

const STALENESS_MARKER = 0x7ff0000000000002n;
const REQUEST_BYTES = 2_000_000;
/** A tag and a length, a tagged double, and a tagged time, which takes six bytes until 2109. */
const SAMPLE_BYTES = 18;

function writeVarint(bytes: Buffer, offset: number, value: number): number {
  let at = offset;
  let rest = value;
  for (; rest > 127; rest = Math.floor(rest / 128)) bytes[at++] = (rest & 127) | 128;
  bytes[at] = rest;
  return at + 1;
}

function varint(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8);
  return bytes.subarray(0, writeVarint(bytes, 0, value));
}

/** Encodes a length-delimited field of Protocol Buffers. */
function field(number: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  return Buffer.concat([varint((number << 3) | 2), varint(content.length), content]);
}

function encodeSeries({ series, start, intervalSeconds, values }: StoredSeries): Buffer {
  const labels = [...series.replace(/^[^{]+/, '__name__="$&"').matchAll(/(\w+)="([^"]*)"/g)]
    .filter(([, , value]) => value !== '')
    .sort((a, b) => (a[1]! < b[1]! ? -1 : 1))
    .map(([, name, value]) =>
      field(1, field(1, Buffer.from(name!)), field(2, Buffer.from(value!))),
    );
  // The benchmark writes tens of millions of samples, so they are encoded in place.
  const bytes = Buffer.alloc(values.length * SAMPLE_BYTES);
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  let at = 0;
  for (let index = 0; index < values.length; index++) {
    const value = values[index]!;
    if (value === '_') continue;
    view.setUint32(at, 0x12_10_09_00);
    if (value === 'stale') view.setBigUint64(at + 3, STALENESS_MARKER, true);
    else view.setFloat64(at + 3, value, true);
    bytes[at + 11] = 0x10;
    at = writeVarint(bytes, at + 12, (start + index * intervalSeconds) * 1000);
  }
  return field(1, ...labels, bytes.subarray(0, at));
}

async function send(url: string, message: Buffer): Promise<void> {
  // The protocol requires Snappy, which allows a single uncompressed literal.
  const literal = Buffer.of(63 << 2, 0, 0, 0, 0);
  literal.writeUInt32LE(message.length - 1, 1);
  const response = await fetch(`${url}/api/v1/write`, {
    method: 'POST',
    headers: { 'content-encoding': 'snappy', 'content-type': 'application/x-protobuf' },
    body: Buffer.concat([varint(message.length), literal, message]),
  });
  if (!response.ok) throw new Error(`Remote write failed: ${await response.text()}`);
}

export async function remoteWrite(url: string, all: Iterable<StoredSeries>): Promise<void> {
  const batch: Buffer[] = [];
  let batchBytes = 0;

  for (const series of all) {
    if (batchBytes >= REQUEST_BYTES) {
      await send(url, Buffer.concat(batch.splice(0)));
      batchBytes = 0;
    }
    const encoded = encodeSeries(series);
    batch.push(encoded);
    batchBytes += encoded.length;
  }
  await send(url, Buffer.concat(batch));
}
