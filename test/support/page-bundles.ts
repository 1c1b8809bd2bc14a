/** Bundles the verification library for a browser, as an application would. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as esbuild from 'esbuild';
import * as vite from 'vite';
import { hasProgram } from './programs.ts';

export const chromiumProgram = '/usr/bin/chromium';
export const hasChromium = hasProgram('chromium');

const SOURCE = `import * as cairn from '@cairn/client/verification';\nglobalThis.cairn = cairn;\n`;

async function byEsbuild(entry: string): Promise<string> {
  const built = await esbuild.build({ entryPoints: [entry], bundle: true, write: false });
  return built.outputFiles[0]!.text;
}

async function byVite(entry: string, root: string): Promise<string> {
  const warnings: string[] = [];
  const logger = { ...vite.createLogger('warn'), warn: (text: string) => void warnings.push(text) };
  const built = await vite.build({
    root,
    configFile: false,
    customLogger: logger,
    build: { write: false, lib: { entry, formats: ['iife'], name: 'page' } },
  });
  // Vite only warns about Node.js modules that browsers lack.
  if (warnings.length > 0) throw new Error(warnings.join('\n'));
  const [result] = [built].flat() as { output: { code: string }[] }[];
  return result!.output[0]!.code;
}

/** Returns one script per bundler. Throws if the library needs a module that browsers lack. */
export async function pagesOf(project: string): Promise<Record<'esbuild' | 'Vite', string>> {
  const entry = join(project, 'page.js');
  writeFileSync(entry, SOURCE);
  return { esbuild: await byEsbuild(entry), Vite: await byVite(entry, project) };
}
