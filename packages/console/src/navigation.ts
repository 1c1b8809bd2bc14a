/**
 * Client-side navigation. The page is never reloaded, because in-memory state would be lost in a
 * browser that blocks storage. Uses only APIs that every browser supports.
 */
import { useLayoutEffect, useState } from 'preact/hooks';
import { storeControlsKey } from './api.ts';
import { placeOf } from './places.ts';

const listeners = new Set<(isFresh: boolean) => void>();

const currentPath = (): string => location.pathname + location.search;

const notify = (isFresh: boolean): void => {
  for (const listener of listeners) listener(isFresh);
};

export function go(href: string, method: 'pushState' | 'replaceState' = 'pushState'): void {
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
  return isHere && placeOf(link.pathname).page !== 'nowhere' ? link.href : null;
}

/** Returns the current path and query. `starts` counts the calls to `resetApp`. */
export function useAddress(): { readonly path: string; readonly starts: number } {
  const [address, setAddress] = useState({ path: currentPath(), starts: 0 });
  // Attach listeners before the first paint. A regular effect could miss a very early click.
  useLayoutEffect(() => {
    const show = (isFresh: boolean): void =>
      setAddress(({ starts }) => ({ path: currentPath(), starts: starts + Number(isFresh) }));
    const follow = (event: MouseEvent): void => {
      const href = hrefOf(event);
      if (href === null) return;
      event.preventDefault();
      go(href);
    };
    const moved = (): void => {
      // Opening the URL from `cairn up` in an existing console tab changes only the fragment.
      storeControlsKey();
      show(false);
    };
    listeners.add(show);
    document.addEventListener('click', follow);
    addEventListener('popstate', moved);
    return () => {
      listeners.delete(show);
      document.removeEventListener('click', follow);
      removeEventListener('popstate', moved);
    };
  }, []);
  return address;
}
