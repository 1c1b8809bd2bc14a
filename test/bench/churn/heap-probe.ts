/** Preloaded into an orderer. On SIGUSR2, it writes its live heap size to the file in its URL. */
import { writeFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { liveHeapBytes } from './workload.ts';

const file = new URL(import.meta.url).searchParams.get('file')!;

if (isMainThread)
  process.on('SIGUSR2', async () => writeFileSync(file, `${await liveHeapBytes()}`));
