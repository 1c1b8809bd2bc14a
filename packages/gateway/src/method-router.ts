/**
 * Gives each HTTP method its own router. Hono matches paths with one regular expression only if all
 * routes allow it, and the read routes whose parameters contain slashes do not. With a shared router,
 * submissions would also search a trie, which allocates more than a kilobyte for each request.
 */
import { getOrCreate } from '@cairn/platform';
import { Hono } from 'hono';
import type { Result } from 'hono/router';

type HonoRouter = Hono['router'];
type Handler = Parameters<HonoRouter['add']>[2];

export class MethodRouter implements HonoRouter {
  readonly name = 'MethodRouter';
  readonly #routers = new Map<string, HonoRouter>();

  add(method: string, path: string, handler: Handler): void {
    if (method === 'ALL') throw new Error(`The route ${path} must specify its HTTP method.`);
    getOrCreate(this.#routers, method, () => new Hono().router).add(method, path, handler);
  }

  match(method: string, path: string): Result<Handler> {
    return this.#routers.get(method)?.match(method, path) ?? [[]];
  }
}
