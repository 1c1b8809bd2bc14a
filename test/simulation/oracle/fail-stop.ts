/**
 * Checks that a failed process or channel stays silent (I-21).
 *
 * After a disk write fails, the process sends nothing and persists nothing until it restarts. After
 * a channel fails, its node sends and writes nothing for that channel until the node restarts or
 * fetches the channel again. `ExitChecker` decides whether the failure itself was justified.
 */
import type { Checker, Model } from './model.ts';
import type { FailureReporter, LifeEvent, NodeName, SentMessage } from './observer.ts';

export function failStop(_model: Model, reporter: FailureReporter): Checker {
  return new FailStop(reporter);
}

class FailStop implements Checker {
  readonly #reporter: FailureReporter;
  /** The nodes and channels that must stay silent, with the reason. */
  readonly #silent = new Map<string, string>();

  constructor(reporter: FailureReporter) {
    this.#reporter = reporter;
  }

  diskFailed(node: NodeName, kind: string): void {
    this.#silent.set(node, `its disk failed (${kind})`);
  }

  forgot: NonNullable<Checker['forgot']> = (node, channel) => {
    this.#silent.delete(`${node} ${channel}`);
  };

  life(node: NodeName, event: LifeEvent): void {
    switch (event.kind) {
      case 'started':
        for (const key of this.#silent.keys()) {
          if (key === node || key.startsWith(`${node} `)) this.#silent.delete(key);
        }
        break;
      case 'channelFailed':
        this.#silent.set(`${node} ${event.channel}`, `the channel failed there: ${event.code}`);
        break;
      case 'channelRenewed':
        this.#silent.delete(`${node} ${event.channel}`);
        break;
      case 'fatal':
        this.#silent.set(node, `it ended itself: ${event.code}`);
        break;
      default:
        break;
    }
  }

  messageSent({ from, channel, message }: SentMessage): void {
    if (this.#silent.size === 0) return;
    const why = this.#silent.get(from) ?? this.#silent.get(`${from} ${channel}`);
    if (why === undefined) return;
    this.#reporter.fail('I-21', `${from} sends a ${message.type} of ${channel} after ${why}`);
  }

  wrote: NonNullable<Checker['wrote']> = ({ replica: { node, channel }, write }) => {
    if (this.#silent.size === 0 || write.entries.length === 0) return;
    const why = this.#silent.get(`${node} ${channel}`);
    if (why === undefined) return;
    this.#reporter.fail('I-21', `${node} writes entries of ${channel} after ${why}`);
  };

  diskDurable(node: NodeName): void {
    const why = this.#silent.get(node);
    if (why === undefined) return;
    this.#reporter.fail('I-21', `something of ${node} became durable after ${why}`);
  }
}
