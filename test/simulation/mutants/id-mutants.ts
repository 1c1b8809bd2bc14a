/**
 * Bugs of "exactly once": each of the four places where an id is looked up, forgotten.
 */
import type { Mutant } from './mutant.ts';

export const idMutants: readonly Mutant[] = [
  {
    name: 'ids in the queue ignored',
    bug: 'promise 2',
    does: 'an id that waits in the queue is queued again',
    file: 'packages/orderer/src/submissions/submissions.ts',
    find: 'if (this.queue.find(bytes, start, length) !== null) return QUEUED;',
    replace: 'if (length < 0 && this.queue.find(bytes, start, length) !== null) return QUEUED;',
    expects: ['promise 2', 'I-16', 'I-21'],
  },
  {
    name: 'ids in the tail ignored',
    bug: 'promise 2',
    does: 'an id that stands in a proposed block is ordered again',
    file: 'packages/orderer/src/blocks/channel-blocks.ts',
    find: ': this.#findRecent(place.block, place.index);',
    replace: `: place.block > this.#chain.log.base.state.number
        ? null
        : this.#findRecent(place.block, place.index);`,
    expects: ['promise 2', 'I-16'],
  },
  {
    name: 'recent ids ignored',
    bug: 'promise 2',
    does: 'an id that is committed and not yet in the index is ordered again',
    file: 'packages/orderer/src/blocks/channel-blocks.ts',
    find: ': this.#findRecent(place.block, place.index);',
    replace: `: place.block > this.#chain.log.base.state.number
        ? this.#findRecent(place.block, place.index)
        : null;`,
    expects: ['promise 2', 'I-16'],
  },
  {
    name: 'indexed ids ignored',
    bug: 'promise 2',
    does: 'an id that stands in the index is ordered again',
    file: 'packages/orderer/src/blocks/channel-blocks.ts',
    find: 'const record = this.#chain.store.index.find(bytes, start, length);',
    replace: 'const record = this.#chain.store.index.find(bytes, start, length * 0);',
    expects: ['promise 2', 'I-16'],
  },
  {
    name: 'ids forgotten before the index has them',
    bug: 'promise 2',
    does: 'the ids of a block are forgotten when it is applied, and not when they are in the index',
    file: 'packages/orderer/src/channel/channel.ts',
    find: 'backlog.add(block, nowMs);',
    replace: 'backlog.add(block, nowMs); this.#record.ids.remove(block);',
    expects: ['promise 2', 'I-16'],
  },
  {
    name: 'ids not rebuilt at the start',
    bug: 'promise 2',
    does: 'after a restart the ids between the index and the commit index are unknown',
    file: 'packages/orderer/src/channel/open.ts',
    find: 'ids.add(block); backlog.add(block, nowMs);',
    replace: 'backlog.add(block, nowMs);',
    expects: ['promise 2', 'I-16', 'scenario'],
    profile: 'crashes',
    scenario: 'duplicate after restart',
  },
  {
    name: 'ids of cut blocks kept',
    bug: 'promise 4',
    does: 'the ids of a block that was cut away still stand in the tail',
    file: 'packages/orderer/src/channel/replica.ts',
    find: 'if (block !== null) ids.remove(block);',
    replace: '',
    expects: ['I-21', 'liveness', 'promise 4'],
    scenario: 'cut ids',
  },
  {
    name: 'greatest id stands still',
    bug: 'promise 2',
    does: 'ids above the first index batch are taken for new without a look',
    file: 'packages/store/src/id-index/update.ts',
    find: 'greatestId: greatestIdOf(sources, before.greatestId),',
    replace: 'greatestId: before.greatestId ?? greatestIdOf(sources, null),',
    expects: ['promise 2', 'I-16', 'I-21'],
  },
  {
    name: 'merged run dropped',
    bug: 'promise 2',
    does: 'a merge of the id index unlinks its inputs without linking its output',
    file: 'packages/store/src/id-index/update.ts',
    find: 'runs: [...this.manifest.runs.filter(isKept), output],',
    replace: 'runs: this.manifest.runs.filter(isKept),',
    expects: ['promise 2', 'I-16'],
  },
  {
    name: 'merge skips an input',
    bug: 'promise 2',
    does: 'a merge of the id index does not read its oldest input',
    file: 'packages/store/src/id-index/update.ts',
    find: 'for (const input of merge.inputs) {',
    replace: 'for (const input of merge.inputs.slice(1)) {',
    expects: ['promise 2', 'I-16', 'I-21'],
  },
  {
    name: 'filter lacks a bit',
    bug: 'promise 2',
    does: 'an id is added to its Bloom filter under another hash than lookups use',
    file: 'packages/store/src/id-index/runs.ts',
    find: 'CHECKSUM_BYTES, lowAt(input, at));',
    replace: 'CHECKSUM_BYTES, lowAt(input, at) + 1);',
    expects: ['promise 2', 'I-16'],
  },
  {
    name: 'hash key not kept',
    bug: 'promise 2',
    does: 'after a restart, the id index is searched with a new hash key',
    file: 'packages/store/src/id-index/manifest.ts',
    find: 'stored.mark > legacy.mark) return stored;',
    replace:
      'stored.mark > legacy.mark) return { ...stored, hashKey: stored.hashKey.toReversed() };',
    expects: ['promise 2', 'I-16'],
    profile: 'crashes',
  },
];
