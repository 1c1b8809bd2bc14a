import type { IncomingMessage } from 'node:http';
import { expect, test } from 'vitest';
import type { AccessLogFile } from '../../src/access/access-log-file.ts';
import { RequestRecorder } from '../../src/access/request-recorder.ts';
import { routes } from '../../src/gateway.ts';

test.each([
  ['without credentials', 'https://shop:secret@example.com/v1', 'https://example.com/v1'],
  ['without its query', '/v1/cluster?access_token=secret', '/v1/cluster'],
  ['unchanged if an id resembles credentials', '/v1/a//b@1', '/v1/a//b@1'],
  ['truncated', '/'.repeat(16_000), '/'.repeat(512)],
])('the path is logged %s', (_, url, path) => {
  const lines: string[] = [];
  const file = { append: (line: string) => void lines.push(line) } as AccessLogFile;
  const request = { method: 'GET', url } as IncomingMessage;
  new RequestRecorder(routes, file, false).rejected({ address: '::1', status: 421, request });
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([{ path, outcome: 'denied' }]);
});
