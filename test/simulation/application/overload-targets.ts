/** The results that the client must reach under overload, and after any disturbance. */

/** The share of the capacity that each queue must complete, on average over many overloads. */
export const MEAN_GOODPUT_MIN = 0.85;
/** The share of the capacity below which an overload is an outlier. */
export const GOODPUT_MIN = 0.5;
export const OUTLIER_SHARE_MAX = 0.05;
/** The share of the calls that must succeed from two timeouts after a disturbance. */
export const RECOVERED_MIN = 0.99;

/** On a very narrow link, or with immediate retries after a hidden deadline, only recovery counts. */
export const isExtreme = (linkCallsPerSecond: number, hasSignal: boolean, tries: number): boolean =>
  linkCallsPerSecond <= 30 || (hasSignal && tries > 1);
