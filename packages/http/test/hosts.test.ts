import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { AllowedHosts, hostNameOf, hostNamePattern } from '../src/hosts.ts';

const hosts = new AllowedHosts(['cairn.example', 'Orderer1', '*.svc.cluster.local']);

describe('the allowed host names of HTTP listeners', () => {
  test.each([
    ...['localhost', 'localhost:8080', 'LocalHost.:1', '127.0.0.1:8080', '10.0.0.5', '127.1'],
    ...[
      '[::1]',
      '[::1]:8080',
      '[FE80::1]:80',
      'cairn.example',
      'CAIRN.example.:443',
      'orderer1:9100',
    ],
    ...['cairn.default.svc.cluster.local', 'orderer-1.orderer.default.svc.cluster.local:9100'],
  ])('%s is allowed', (header) => {
    expect(hosts.has(header)).toBe(true);
  });

  test.each([
    ...['evil.example', 'evil.example:8080', 'localhost.evil.example', 'evil.localhost'],
    ...['127.0.0.1.evil.example', '10.0.0.5.nip.io', 'a.cairn.example', 'xcairn.example'],
    ...['svc.cluster.local', '.svc.cluster.local', 'evilsvc.cluster.local', '', ' ', '.', ':80'],
    ...[
      'localhost:99999',
      'localhost:80:80',
      'localhost, evil.example',
      'localhost/',
      'localhost#',
    ],
    ...['evil.example@localhost', 'localhost\t', 'localhost%2e', '[::1', '::1', '[::1%25eth0]'],
    ...['*.svc.cluster.local', 'lоcalhost'],
  ])('%j is not allowed', (header) => {
    expect(hosts.has(header)).toBe(false);
  });

  test('a Host header is either rejected or parsed as the host that a browser would have connected to', async () => {
    const piece = fc.constantFrom(
      ...[
        'localhost',
        'evil',
        '127.0.0.1',
        '::1',
        '[',
        ']',
        ':',
        '.',
        '@',
        '/',
        '\\',
        '%',
        '?',
        '#',
      ],
      ...['80', '0x7f', ' ', '\t', '-', '*', 'é', 'A'],
    );
    const header = fc.oneof(
      fc.array(piece).map((pieces) => pieces.join('')),
      fc.string(),
    );
    await fc.assert(
      fc.property(header, (text) => {
        const name = hostNameOf(text);
        if (name === null) return;
        const url = new URL(`http://${text}/path`);
        expect(url.hostname.replace(/\.$/, '')).toBe(name);
        expect(url).toMatchObject({ username: '', password: '', pathname: '/path', hash: '' });
        expect(hostNameOf(name)).toBe(name);
      }),
    );
  });

  test('no unlisted name is allowed, however it is written', async () => {
    await fc.assert(
      fc.property(fc.domain(), fc.nat(65535), (domain, port) => {
        expect(new AllowedHosts([]).has(`${domain}:${port}`)).toBe(false);
        expect(hostNamePattern.test(domain)).toBe(true);
        expect(new AllowedHosts([domain]).has(`${domain.toUpperCase()}.:${port}`)).toBe(true);
      }),
    );
  });
});
