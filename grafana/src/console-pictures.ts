/**
 * Takes screenshots of the web console: before, during and after an election, of a block, and at
 * phone size.
 */
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';

const DESKTOP = { width: 1280, height: 900 };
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
  const shoot = async (page: Page, file: string): Promise<void> => {
    await page.screenshot({ path: join(folder, file) });
    say(`docs/pictures/${file}`);
  };
  const page = await browser.newPage({ viewport: DESKTOP });
  await page.goto(`${url}/channels/mychannel#${key}`);
  await page.getByRole('button', { name: '10 a second' }).click();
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
  await page.goto(`${url}/channels/mychannel/blocks/8`);
  await page.locator('.verification h2.good').waitFor();
  await shoot(page, 'console-block.png');
  await page.close();
  const phone = await browser.newPage({ viewport: PHONE, colorScheme: 'dark' });
  await phone.goto(`${url}/channels/mychannel`);
  await phone.locator('tr.leader').waitFor();
  await phone.waitForTimeout(1_000);
  await shoot(phone, 'console-phone.png');
  await phone.close();
}
