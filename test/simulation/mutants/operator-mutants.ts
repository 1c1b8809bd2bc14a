/** Each of these mutants removes one check that protects an orderer from another party. */
import type { Mutant } from './mutant.ts';

const common = { expects: ['scenario', 'I-30'] };
const ofRequests = {
  ...common,
  file: 'packages/orderer/src/endpoints/operators.ts',
  scenario: 'operator deletes',
};

export const operatorMutants: readonly Mutant[] = [
  {
    ...ofRequests,
    name: 'operator with any key',
    does: "another party's signature deletes a former member's blocks",
    find: 'this.#keys.includes(key) ?',
    replace: 'this.#keys.length > 0 ?',
  },
  {
    ...ofRequests,
    name: 'operator signature unverified',
    does: "naming the operator's key is enough to delete a former member's blocks",
    find: '.verify(bytes, signed.signature))',
    replace: '.verify(bytes, signed.signature) && bytes.length === 0)',
  },
  {
    ...ofRequests,
    name: 'operator request replayed',
    does: 'a request that was rejected while the orderer was a member deletes its blocks later',
    find: 'issued.usedNonces.add(nonce);',
    replace: '',
  },
  {
    ...ofRequests,
    name: 'operator challenge never expires',
    does: 'a request that was held back deletes blocks at any later time',
    find: '|| nowMs - issued.createdMs >= 2 * CHALLENGE_ROTATION_MS',
    replace: '|| nowMs < issued.createdMs',
  },
  {
    ...common,
    name: 'operator not asked before joining',
    does: 'an orderer with operators accepts every invitation',
    file: 'packages/orderer/src/joining/consent.ts',
    find: '? !this.#hasOperators :',
    replace: '? true :',
    scenario: 'operator consents',
  },
  {
    ...common,
    name: 'former member believed',
    does: "a former member's notice of removal makes a member's blocks deletable",
    file: 'packages/orderer/src/peers/inbound.ts',
    find: 'if (isClaim && this.#isFormerMember(channel, checked.peer))',
    replace: 'if (isClaim && this.#isFormerMember(channel, checked.peer) && node > 0)',
    scenario: 'former member reports a removal',
  },
];
