// Preloaded into an s3d by node-clocks.ts: adds the offsets of a file to the wall clock and the monotonic clock of the process.
// The file is named by the query of this module's URL, and is read again whenever it changes.

import { existsSync, readFileSync, watchFile } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { URL } from 'node:url';

const file = new URL(import.meta.url).searchParams.get('file');
const read = () =>
  existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : { wallMs: 0, monotonicMs: 0 };
let offsets = read();
watchFile(file, { persistent: false, interval: 500 }, () => (offsets = read()));

const wallMs = Date.now;
const monotonicMs = performance.now.bind(performance);
Date.now = () => wallMs() + offsets.wallMs;
performance.now = () => monotonicMs() + offsets.monotonicMs;
