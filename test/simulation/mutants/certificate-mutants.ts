/** Certification bugs: what voters sign, and how their signatures are counted. */
import type { Mutant } from './mutant.ts';

export const certificateMutants: readonly Mutant[] = [
  {
    name: 'signs its log',
    does: 'a voter signs uncommitted entries in its log',
    file: 'packages/orderer/src/certify/certification.ts',
    find: '{ tree: this.tree, cosignatures: this.#cosignatures',
    replace: `{ cosignatures: this.#cosignatures, tree: Object.create(this.tree, {
          isComplete: { get: () => this.tree.isComplete },
          size: { get: () => log.newest.state.number + 1 },
          root: {
            value: () => {
              const { size } = this.tree;
              const entries = Array.from({ length: log.newest.index - log.base.index }, (_, at) =>
                log.entryAt((log.base.index + 1 + at) as typeof log.base.index)!,
              );
              const tail = entries.flatMap(({ block }) =>
                block !== null && block.header.number >= size ? [...blockLeaf(crypto, block.hash)] : [],
              );
              const rootOf = (leaves: Uint8Array): Uint8Array => {
                if (leaves.length === 32) return leaves;
                let left = 32;
                while (2 * left < leaves.length) left *= 2;
                const halves = [leaves.subarray(0, left), leaves.subarray(left)].map(rootOf);
                return crypto.sha256(Uint8Array.of(1, ...halves[0]!, ...halves[1]!));
              };
              return rootOf(Uint8Array.of(...this.tree.read(0, 0, size), ...tail));
            },
          },
        })`,
    expects: ['scenario'],
    scenario: 'signed when applied',
  },
  {
    name: 'one key counts twice',
    does: 'each signature is counted twice, so one voter of three certifies alone',
    file: 'packages/ledger/src/certified/quorum.ts',
    find: 'countSigners(group, cosignatures) >= majorityOf(group.length)',
    replace: '2 * countSigners(group, cosignatures) >= majorityOf(group.length)',
    expects: ['scenario', 'I-26'],
    scenario: 'certified by a majority',
  },
  {
    name: 'outgoing voters ignored',
    does: 'during a membership change, a majority of the incoming voters certifies alone',
    file: 'packages/ledger/src/certified/quorum.ts',
    find: 'return outgoing.length === 0 ? [votersOf(config)] : [votersOf(config), outgoing];',
    replace: 'return outgoing.length < 0 ? [outgoing] : [votersOf(config)];',
    expects: ['scenario', 'I-26'],
    scenario: 'certified by a majority',
  },
  {
    name: 'handover on one disk',
    does: 'a membership change ends as soon as the leader has its handover',
    file: 'packages/orderer/src/certify/handovers.ts',
    find: 'return this.#stored.has(number) && kept >= majorityOf(after.length);',
    replace: 'return this.#stored.has(number) && kept >= 1;',
    expects: ['scenario', 'I-27'],
    scenario: 'handover on a majority',
  },
  {
    name: 'signs a smaller tree',
    does: 'after a restart, a voter signs before it has applied its stored log',
    file: 'packages/orderer/src/certify/signing-schedule.ts',
    find: 'const isFoundApplied = log.entryAt(this.#logEndAtStart.index) !== this.#logEndAtStart;',
    replace: 'const isFoundApplied = true;',
    expects: ['scenario'],
    scenario: 'never a smaller tree',
  },
  {
    name: 'membership change without signatures',
    does: 'a membership change begins although no majority signs',
    file: 'packages/orderer/src/certify/certification.ts',
    find: 'if (!needsHandover || this.handovers.isForced || this.#isSigned) return true;',
    replace: 'if (!needsHandover || !this.handovers.isForced || this.#isSigned) return true;',
    expects: ['scenario'],
    scenario: 'exchange with signatures',
  },
  {
    name: 'membership change times out',
    does: 'a membership change ends after two seconds without its handover',
    file: 'packages/orderer/src/certify/handovers.ts',
    find: 'if (this.isForced && this.#channel',
    replace: 'if (!this.isForced && this.#channel',
    expects: ['scenario', 'I-27'],
    scenario: 'exchange with signatures',
  },
];
