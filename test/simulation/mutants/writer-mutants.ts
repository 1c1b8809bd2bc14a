/** Each of these mutants removes one check of a channel's writer policy. */
import type { Mutant } from './mutant.ts';

export const writerMutants: readonly Mutant[] = [
  {
    name: 'unauthorized write queued',
    does: 'the leader queues unauthorized transactions, and rejects them only when it cuts a block',
    file: 'packages/orderer/src/order/submissions/submissions.ts',
    find: 'const broken = brokenRuleIn(request, position, rules, this.#channel.authors);',
    replace:
      'const broken = brokenRuleIn(request, position, { ...rules, policies: {} }, this.#channel.authors);',
    expects: ['scenario'],
    scenario: 'writers at admission',
  },
  {
    name: 'unauthorized write in a block',
    does: 'transactions queued before a writer policy took effect are put into a block',
    file: 'packages/orderer/src/order/submissions/submissions.ts',
    find: 'brokenRuleIn(request, position, rules, authors)?.code ??',
    replace: 'brokenRuleIn(request, position, { ...rules, policies: {} }, authors)?.code ??',
    expects: ['I-21', 'scenario'],
    scenario: 'writers at the cut',
  },
  {
    name: 'any author for followers',
    does: 'followers acknowledge a block with an unauthorized transaction',
    file: 'packages/ledger/src/validation/verify.ts',
    find: 'return checkIds(block) ?? checkWriteRules(block, expected);',
    replace:
      'return checkIds(block) ?? (expected.state.number < 0 ? checkWriteRules(block, expected) : null);',
    expects: ['scenario'],
    scenario: 'writers and a lying leader',
  },
];
