/**
 * Takes screenshots of the web console: an election, the transactions, a block, the phone layout
 * and the offline verifier.
 */
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';

const DESKTOP = { width: 1280, height: 970 };
const PHONE = { width: 390, height: 844 };

export interface ConsolePictures {
  readonly url: string;
  /** The console key that enables the control buttons. */
  readonly key: string;
  readonly folder: string;
  say(line: string): void;
}

export async function takeConsolePictures(
  browser: Browser,
  { url, key, folder, say }: ConsolePictures,
): Promise<void> {
  const shoot = async (page: Page, file: string, fullPage = false): Promise<void> => {
    await page.screenshot({ path: join(folder, file), fullPage });
    say(`docs/pictures/${file}`);
  };
  const page = await browser.newPage({ viewport: DESKTOP });
  await page.goto(`${url}/channels/mychannel/cluster#${key}`);
  await page.getByRole('button', { name: '10 per second' }).click();
  await page.getByRole('button', { name: 'Write fake payments' }).click();
  await page.locator('.block.verified').nth(7).waitFor();
  await shoot(page, 'console-before.png');
  const leader = await page.locator('tr.leader th').textContent();
  await page.getByRole('button', { name: `kill ${leader}` }).click();
  await page.locator('.scene', { hasText: /\d vote for/ }).waitFor({ timeout: 30_000 });
  // Wait for the arrow animation to finish.
  await page.waitForTimeout(500);
  await shoot(page, 'console-election.png');
  await page.locator('tr.leader').waitFor();
  await page.locator('.arrow').first().waitFor({ state: 'detached' });
  await page.waitForTimeout(1_500);
  await shoot(page, 'console-after.png');
  await page.getByRole('button', { name: `start ${leader}` }).click();
  await page.getByRole('button', { name: '10 per second' }).click();
  await page.getByRole('status').filter({ hasText: '5 of 5 up' }).waitFor();
  await page.getByRole('link', { name: 'Transactions', exact: true }).click();
  await page.getByText('✓ certified').nth(20).waitFor();
  await shoot(page, 'console-transactions.png');
  await page.goto(`${url}/channels/mychannel/blocks/8`);
  await page.getByText('✓ certified').first().waitFor();
  await shoot(page, 'console-block.png');
  await page.locator('.transactions a').first().click();
  const save = async (name: string, role: 'button' | 'link'): Promise<string> => {
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole(role, { name }).click(),
    ]);
    const path = join(dirname(await download.path()), download.suggestedFilename());
    await download.saveAs(path);
    return path;
  };
  const proof = await save('Save the proof', 'button');
  await page.getByRole('link', { name: 'Verify a proof' }).click();
  const genesis = await save('Save block 0', 'button');
  await page.goto(pathToFileURL(await save('offline verifier', 'link')).href);
  await page.getByLabel(/^Proof/).setInputFiles([proof, genesis]);
  await page.locator('.verdict.good').waitFor();
  await shoot(page, 'verifier.png', true);
  await page.close();
  const phone = await browser.newPage({ viewport: PHONE, colorScheme: 'dark' });
  await phone.goto(`${url}/channels/mychannel`);
  await phone.getByText('✓ certified').nth(20).waitFor();
  await shoot(phone, 'console-phone.png');
  await phone.close();
}
