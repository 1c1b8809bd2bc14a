/** Detects filters in a URL that its page does not apply, because the page would be misleading. */
import { isConditionName, isListOptionName } from '@cairn/transport';
import { type Route, routeOf } from '../browser/routes.ts';

/**
 * The query parameters that each page supports, in order of precedence. If a URL has several of
 * them, the page applies only the first in this list.
 */
const parameters: Partial<Record<Route['page'], readonly string[]>> = {
  channel: ['until', 'after', 'from'],
  key: ['until', 'from'],
  search: ['q'],
};

/** `address` is a path with an optional query string. */
export function findIgnoredFilter(address: string): string | undefined {
  const names = [...new URLSearchParams(/\?.*/.exec(address)?.[0]).keys()];
  const applied = parameters[routeOf(address).page]?.find((name) => names.includes(name));
  const others = names.filter((name, at) => name !== applied || at !== names.indexOf(name));
  return others.find((name) => name === 'q' || isConditionName(name) || isListOptionName(name));
}
