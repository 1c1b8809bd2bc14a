/**
 * Bugs of the rule about writers: each place where it is asked, forgotten.
 */
import type { Mutant } from './mutant.ts';

export const writerMutants: readonly Mutant[] = [
  {
    name: 'strangers in the queue',
    bug: 'writers',
    does: 'the leader admits what nobody may write, and refuses it only at the cut',
    file: 'packages/orderer/src/submissions/submissions.ts',
    find: 'const broken = brokenRuleIn(request, position, rules, this.#channel.authors);',
    replace:
      'const broken = brokenRuleIn(request, position, { ...rules, policies: {} }, this.#channel.authors);',
    expects: ['scenario'],
    scenario: 'writers at admission',
  },
  {
    name: 'strangers at the cut',
    bug: 'writers',
    does: 'what waited when the channel named its writers is cut into a block',
    file: 'packages/orderer/src/submissions/submissions.ts',
    find: 'brokenRuleIn(request, position, rules, authors)?.code ??',
    replace: 'brokenRuleIn(request, position, { ...rules, policies: {} }, authors)?.code ??',
    expects: ['I-21', 'scenario'],
    scenario: 'writers at the cut',
  },
  {
    name: 'any author for followers',
    bug: 'writers',
    does: 'followers acknowledge a block with what nobody may write',
    file: 'packages/ledger/src/verify.ts',
    find: 'return checkIds(block) ?? checkWriteRules(block, expected);',
    replace:
      'return checkIds(block) ?? (expected.state.number < 0 ? checkWriteRules(block, expected) : null);',
    expects: ['scenario'],
    scenario: 'writers and a lying leader',
  },
];
