/**
 * Writes the JSON Schema that editors use for `channels/*.yaml`. Run it with `node
 * packages/cli/dist/write-schemas.js`.
 *
 * A test checks that the committed file matches the zod schema.
 */

import { fileURLToPath } from 'node:url';
import { channelJsonSchema } from '@cairn/cluster';
import { writeFile } from '@cairn/platform/files';

const path = new URL('../../../channels/channel.schema.json', import.meta.url);
writeFile(fileURLToPath(path), `${JSON.stringify(channelJsonSchema(), null, 2)}\n`);
