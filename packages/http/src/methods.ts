/** Handles unsupported HTTP methods on a path. Call this after adding the path's routes. */
import { rejection } from '@cairn/transport';
import type { Hono } from 'hono';
import { rejectionResponse, respond } from './replies.ts';
import type { ServerEnvironment } from './server.ts';

/** Responds to OPTIONS with the allowed methods, and rejects other methods with the same list. */
export function allowMethods(
  app: Hono<ServerEnvironment>,
  path: string,
  methods: readonly string[],
): void {
  const allowed = [...methods, ...(methods.includes('GET') ? ['HEAD'] : []), 'OPTIONS'];
  const headers = { Allow: allowed.join(', ') };
  app.on('OPTIONS', path, () => respond(null, headers, 204));
  app.all(path, ({ req }, next) => {
    // Another route with the same path may still handle the request.
    if (allowed.includes(req.method)) return next();
    const message = `This route does not support ${req.method}, only ${headers.Allow}.`;
    return rejectionResponse(rejection('METHOD_NOT_ALLOWED', { message }), headers);
  });
}
