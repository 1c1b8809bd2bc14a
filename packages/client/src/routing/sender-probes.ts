/**
 * Detects that an orderer which is streaming to this connection has exited. All of its streams share
 * the probes, so a thousand idle streams cost no more than a few. If a probe finds no responders,
 * each stream checks its own channel, because the orderer may have left only one of them.
 */
import type { RequestOutcome } from '@cairn/transport';
import { type DiscoveryPorts, isDenied, probe, STALE_READ_HEADERS } from './discovery.ts';

const PROBE_SPACING_MS = 200;
const PROBE_TIMEOUT_MS = 2_000;

export interface ProbedStream {
  /** The sender's own `info` subject for the stream's channel. */
  readonly subject: string;
  readonly onExit: () => void;
}

export class SenderProbes {
  readonly streams = new Set<ProbedStream>();
  readonly #ports: DiscoveryPorts;
  #nextAtMs = 0;

  constructor(ports: DiscoveryPorts) {
    this.#ports = ports;
  }

  /** Probes on behalf of a silent stream, unless another stream has just done so. */
  check(stream: ProbedStream): void {
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs < this.#nextAtMs || !this.streams.has(stream)) return;
    this.#nextAtMs = nowMs + PROBE_SPACING_MS;
    this.#probe(stream, () => {
      stream.onExit();
      for (const other of this.streams) this.#probe(other, other.onExit);
    });
  }

  #probe(stream: ProbedStream, onExit: () => void): void {
    const probed = (outcome: RequestOutcome): void => {
      if (outcome.kind === 'noResponders') onExit();
      // Credentials that an early release generated do not permit probes.
      else if (isDenied(outcome)) this.streams.delete(stream);
    };
    probe(this.#ports.bus, stream.subject, PROBE_TIMEOUT_MS, probed, STALE_READ_HEADERS);
  }
}
