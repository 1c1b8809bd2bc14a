/**
 * Writes the JSON Schema that editors use for `channels/*.yaml`. Run it with `node
 * packages/cli/dist/write-schemas.js`.
 *
 * A test checks that the committed file matches the zod schema.
 */
import { writeFileSync } from 'node:fs';
import { channelJsonSchema } from '@cairn/cluster';

const path = new URL('../../../channels/channel.schema.json', import.meta.url);
writeFileSync(path, `${JSON.stringify(channelJsonSchema(), null, 2)}\n`);
