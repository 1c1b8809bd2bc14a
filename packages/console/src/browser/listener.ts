/** A hook for the window's events. */
import { useLayoutEffect } from 'preact/hooks';

/** Attaches the listener before the first paint, because a regular effect could miss an early event. */
export function useListener<Name extends keyof WindowEventMap>(
  name: Name,
  listener: (event: WindowEventMap[Name]) => void,
): void {
  useLayoutEffect(() => {
    addEventListener(name, listener);
    return () => removeEventListener(name, listener);
  }, []);
}
