/**
 * The scrape interval of the tests that watch real orderers. It is also the scrape timeout, and on a
 * saturated machine a scrape can take more than a second, which would show its orderer as down.
 */
export const SCRAPE_INTERVAL_SECONDS = 3;
