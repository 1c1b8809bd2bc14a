/**
 * Client-side navigation. The page is never reloaded, because in-memory state would be lost in a
 * browser that blocks storage. Uses only APIs that every browser supports.
 */
import { useState } from 'preact/hooks';
import { storeControlsKey } from '../model/api.ts';
import { useListener } from './listener.ts';
import { routeOf } from './routes.ts';

/** Renders the current address. `useAddress` sets this function. */
let notify: (isFresh: boolean) => void = () => {};

const currentPath = (): string => location.pathname + location.search;

export function navigate(href: string, method: 'pushState' | 'replaceState' = 'pushState'): void {
  history[method](null, '', href);
  scrollTo(0, 0);
  notify(false);
}

/** Discards all state and renders from fresh responses. Used when the ledger or user changes. */
export const resetApp = (): void => notify(true);

/**
 * Returns the link target if the click would open a console page in this tab, and null otherwise.
 */
function hrefOf(event: MouseEvent): string | null {
  const { target, button, defaultPrevented } = event;
  const link = target instanceof Element ? target.closest<HTMLAnchorElement>('a[href]') : null;
  const isOther = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey || button !== 0;
  if (link === null || isOther || defaultPrevented || link.hasAttribute('download')) return null;
  const isHere = link.origin === location.origin && (link.target || '_self') === '_self';
  return isHere && routeOf(link.pathname).page !== 'nowhere' ? link.href : null;
}

/** Returns the current path and query. `starts` counts the calls to `resetApp`. */
export function useAddress(): { readonly path: string; readonly starts: number } {
  const [address, setAddress] = useState({ path: currentPath(), starts: 0 });
  notify = (isFresh) =>
    setAddress(({ starts }) => ({ path: currentPath(), starts: starts + Number(isFresh) }));
  useListener('click', (event) => {
    const href = hrefOf(event);
    if (href === null) return;
    event.preventDefault();
    navigate(href);
  });
  useListener('popstate', () => {
    // Opening the URL from `cairn up` in an existing console tab changes only the fragment.
    storeControlsKey();
    notify(false);
  });
  return address;
}
