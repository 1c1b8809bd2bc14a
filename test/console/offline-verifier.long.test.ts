/** The offline verifier as an auditor uses it: opened from disk in Chromium, without a network. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { encodeBodyTransaction, parseTxId, proveTransaction, utf8 } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { ModelChannel } from '../support/model-channel.ts';
import { chromiumProgram, hasChromium } from '../support/page-bundles.ts';
import { witnessed } from '../support/witnessed.ts';
import { violationsIn } from './accessibility.ts';
import { chooseFile, judgeVectors, vectors } from './proof-form.ts';

if (!hasChromium) {
  process.stderr.write(`SKIPPED: offline-verifier.long.test.ts needs ${chromiumProgram}\n`);
}

const path = join(checkout, 'packages', 'console', 'dist', 'cairn-verifier.html');

describe.skipIf(!hasChromium)('the offline verifier', () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await chromium.launch({ executablePath: chromiumProgram, args: ['--no-sandbox'] });
  }, 60_000);
  afterAll(() => browser?.close());

  /** Fails the test if the page reports an error or requests anything but itself. */
  async function open(): Promise<Page> {
    const page = await browser.newPage({ offline: true, timezoneId: 'America/New_York' });
    const { href } = pathToFileURL(path);
    const events: string[] = [];
    page.on('request', (request) => events.push(request.url()));
    page.on('console', (message) => events.push(message.text()));
    page.on('pageerror', (error) => events.push(`${error}`));
    onTestFinished(async () => {
      await page.close();
      expect(events).toEqual([href]);
    });
    await page.goto(href);
    return page;
  }

  function proofOf(payload: string) {
    const channel = new ModelChannel();
    channel.append(encodeBodyTransaction({ id: parseTxId('payment-17'), payload: utf8(payload) }));
    const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
    return { channel, proof: proveTransaction(source, channel.blocks[1]!, 0, []) };
  }

  test('gives the right result on every test vector', async () => {
    const results = await judgeVectors(await open());
    expect(results).toEqual(vectors.proofs.map(({ name, isTrue }) => [name, isTrue]));
  }, 180_000);

  test('shows the verified details with times in UTC, even if the proof and block 0 are swapped', async () => {
    const { channel, proof } = proofOf('<img src=x> pay 5');
    const page = await open();
    expect(await violationsIn(page)).toEqual([]);
    await chooseFile(page, 'Block 0', 'payment-17.tlog-proof', proof);
    await page.getByText('Add block 0 to verify the proof.').waitFor();
    await chooseFile(page, 'Proof', 'mychannel.genesis', channel.genesis);
    const report = await page.locator('.report').textContent();
    const time = new Date(channel.blocks[1]!.header.timestampMs).toISOString();
    for (const fact of [
      '✓ payment-17 is in mychannel',
      '<img src=x> pay 5',
      `${time.slice(0, 10)} ${time.slice(11, 19)} UTCaccording`,
      'orderer1, orderer2 and orderer3',
      channel.channelId,
      'the keys of 2 of the 3 voters listed in block 0',
    ]) {
      expect(report).toContain(fact);
    }
    expect(await violationsIn(page)).toEqual([]);
    await page.getByLabel('Witness keys').fill('not-a-key');
    await page.locator('.proof-result.bad').waitFor();
    expect(await violationsIn(page)).toEqual([]);
  }, 60_000);

  test("applies a policy, shows the witnesses' time first, and names a missing witness", async () => {
    const page = await open();
    await chooseFile(page, 'Proof', 'payment.tlog-proof', witnessed.backdated);
    await chooseFile(page, 'Block 0', 'mychannel.genesis', witnessed.genesis);
    await chooseFile(page, 'Policy', 'audit.policy', witnessed.policy);
    expect(await page.locator('.report').textContent()).toMatch(
      /Witnessed before2026-12-27 09:47:43 UTC.*Recorded before2020-.*audit\.policy/,
    );
    const margin = { top: '1.5cm', bottom: '1.5cm', left: '1.5cm', right: '1.5cm' };
    const pdf = (await page.pdf({ format: 'Letter', margin })).toString('latin1');
    expect(pdf.match(/\/Type \/Page\b/g)).toHaveLength(1);
    await chooseFile(page, 'Proof', 'partial.tlog-proof', witnessed.withoutQuorum);
    expect(await page.locator('.report').textContent()).toMatch(
      /^✗ partial.tlog-proof does not meet the policy.*missing from lite.example\/w\./,
    );
    expect(await violationsIn(page)).toEqual([]);
  }, 60_000);

  test.each([
    ['many lines', 'line\n'.repeat(5_000)],
    ['wide characters', '漢'.repeat(5_000)],
    ['a few lines of wide characters', `${'\n'.repeat(5)}${'漢'.repeat(395)}`],
    ['binary data', '\u0000'.repeat(5_000)],
  ])(
    'prints a payload of %s on one page',
    async (_, payload) => {
      const { channel, proof } = proofOf(payload);
      const page = await open();
      await chooseFile(page, 'Proof', 'payment-17.tlog-proof', proof);
      await chooseFile(page, 'Block 0', 'mychannel.genesis', channel.genesis);
      await page.locator('.proof-result.good').waitFor();
      const margin = { top: '1.5cm', bottom: '1.5cm', left: '1.5cm', right: '1.5cm' };
      for (const format of ['A4', 'Letter']) {
        const pdf = (await page.pdf({ format, margin })).toString('latin1');
        expect(pdf.match(/\/Type \/Page\b/g), format).toHaveLength(1);
      }
    },
    60_000,
  );

  test.each([
    ['rent\t\t900\nfuel\t900\t\n', /^Payload, 20 B \(⇥ is a tab.*rent⇥⇥900↵\nfuel⇥900⇥↵$/s],
    [`${'x'.repeat(797)}196379`, /^Only the start of the payload, which has 803 Bx+ …$/],
  ])(
    'prints a payload without changing its meaning: %#',
    async (payload, printed) => {
      const { channel, proof } = proofOf(payload);
      const page = await open();
      await chooseFile(page, 'Proof', 'payment-17.tlog-proof', proof);
      await chooseFile(page, 'Block 0', 'mychannel.genesis', channel.genesis);
      await page.emulateMedia({ media: 'print' });
      expect(await page.locator('.report .print-only:visible').textContent()).toMatch(printed);
    },
    60_000,
  );

  test('includes the licenses of the libraries that it bundles', () => {
    expect(readFileSync(path, 'utf8')).toMatch(/@noble\/curves\s+The MIT.*\npreact\s+The MIT/s);
  });
});
