/**
 * A module hook that passes the query of a module's URL on to its imports. Node.js loads a module once
 * per URL, so each query gets its own copy of the code, and V8 counts the calls of each copy separately.
 */
import type { ResolveHook } from 'node:module';

export const resolve: ResolveHook = async (specifier, context, nextResolve) => {
  const resolved = await nextResolve(specifier, context);
  const query = context.parentURL === undefined ? '' : new URL(context.parentURL).search;
  return resolved.url.startsWith('file:') ? { ...resolved, url: resolved.url + query } : resolved;
};
