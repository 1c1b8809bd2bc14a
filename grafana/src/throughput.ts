/**
 * A channel's commit rates. A member also counts the old blocks that it fetches, so its rate is the
 * channel's rate only if the member kept pace throughout the window.
 */
import { unchecked } from './current.ts';
import { membersThroughout } from './membership.ts';
import { firstOf, noted, ofAny, ofChannel, rateOf, sumBy } from './selectors.ts';

const WINDOW = '$__rate_interval';
/** The limit of CairnFollowerLags. Under load, a healthy follower is a few blocks behind. */
const LAG_BLOCKS_MAX = 64;

/**
 * `rate` does not fit the members' totals, because it extrapolates less for a counter near 0, and
 * blocks could then outnumber transactions. A slope is meaningless across a restart or a restore,
 * and a stopped member's last samples would keep their slope.
 *
 * No member qualifies during an outage, or just after all members were replaced. The blocks that the
 * leaders cut then give the rate, unless the leader is not scraped: only a leader, or a member that
 * has no leader, reports active nodes.
 */
function commitRateOf(total: string, cutByLeader: string): string {
  const slopes = [
    `deriv(${total}[${WINDOW}])`,
    `and ${membersThroughout(WINDOW)}`,
    `and on (instance) ${unchecked(ofAny('up'))} == 1`,
    `unless max_over_time(${ofChannel('cairn_ledger_behind_blocks')}[${WINDOW}]) > ${LAG_BLOCKS_MAX}`,
    `unless resets(${total}[${WINDOW}]) > 0`,
  ];
  return firstOf(
    ['channel'],
    noted(
      'The median of the members that kept pace.',
      `quantile by (channel) (0.5, ${slopes.join('\n')})`,
    ),
    noted(
      'Otherwise, the blocks that the leaders cut.',
      `${sumBy(['channel'], rateOf(cutByLeader))}\nand on (channel) ${unchecked(ofChannel('cairn_raft_active_nodes'))} > 0`,
    ),
  );
}

export const transactionRate = commitRateOf(
  ofChannel('cairn_ledger_transactions_total'),
  ofChannel('cairn_ledger_block_transactions_sum'),
);

export const blockRate = commitRateOf(
  ofChannel('cairn_ledger_height'),
  ofChannel('cairn_ledger_block_transactions_count'),
);
