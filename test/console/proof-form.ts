/** Operates the proof form, which the console and the offline verifier share. */
import { readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import type { ProofVector } from '../vectors/make-proofs.ts';

export const vectors: {
  readonly geneses: Readonly<Record<string, string>>;
  readonly states: Readonly<Record<string, string>>;
  readonly proofs: readonly ProofVector[];
} = JSON.parse(readFileSync(new URL('../vectors/proofs.json', import.meta.url), 'utf8'));

const fileOf = (name: string, content: string | Uint8Array) => ({
  name,
  mimeType: 'application/octet-stream',
  buffer: Buffer.from(content),
});

const inputOf = (page: Page, slot: string) =>
  page.locator('.slot', { has: page.locator('b', { hasText: slot }) }).locator('input');

export async function chooseFile(
  page: Page,
  slot: string,
  name: string,
  content: string | Uint8Array,
): Promise<void> {
  await inputOf(page, slot).setInputFiles(fileOf(name, content));
  await page.locator('.slot', { hasText: name }).waitFor();
}

/** Returns the name of each test vector, and whether the page accepts its proof. */
export async function judgeVectors(page: Page): Promise<[string, boolean][]> {
  const results = new Map<ProofVector, boolean>();
  for (const first of vectors.proofs) {
    if (results.has(first)) continue;
    const { genesis, state } = first;
    const group = vectors.proofs.filter((each) => each.genesis === genesis && each.state === state);
    while ((await page.locator('.slot button').count()) > 0) {
      await page.locator('.slot button').first().click();
    }
    await chooseFile(page, 'Block 0', 'a.genesis', Buffer.from(vectors.geneses[genesis]!, 'hex'));
    if (state !== null) await chooseFile(page, 'Trusted state', 'a.state', vectors.states[state]!);
    await inputOf(page, 'Proof').setInputFiles(
      group.map(({ proof }, at) => fileOf(`${at}`, proof)),
    );
    const headings = page.locator('.proof-result');
    await headings.nth(group.length - 1).waitFor();
    for (const [at, text] of (await headings.allTextContents()).entries()) {
      results.set(group[at]!, text.startsWith('✓'));
    }
  }
  return vectors.proofs.map((vector) => [vector.name, results.get(vector)!]);
}
