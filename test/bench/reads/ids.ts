/** The ids of the long chain, which the `cloud` benchmark also uses. */
export { idOf, keyOf, serialOf } from '../support/ledger/ids.ts';
