/** `npm run docs`: writes the generated pages of the documentation. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { checkout } from '../checkout.ts';
import { libraryPages } from './library-pages.ts';
import { generatedPages } from './pages.ts';

parseArgs();
for (const [path, text] of [...(await generatedPages()), ...libraryPages()]) {
  writeFileSync(join(checkout, path), text);
  process.stdout.write(`${path}\n`);
}
