#!/usr/bin/env node
// Stands in for a nats-server whose streams are large: it takes as long to listen, and to end, as its test wants.
//
// Files in its directory are how the two talk. It makes `reading`, `writing` and `written`; `listen` and `end` let it go on. If
// `silent` is there at its start, it hangs.

import { existsSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const TICK_MS = 5;
/** Polling at the usual rate takes so much CPU time that the watchdog can count it as progress. */
const SILENT_TICK_MS = 1_000;
const directory = dirname(process.argv[3]);
const { name, port } = JSON.parse(readFileSync(process.argv[3], 'utf8'));
const at = (file) => join(directory, file);
const isSilent = existsSync(at('silent'));
const chunk = new Uint8Array(1024 * 1024);
const sink = openSync('/dev/null', 'w');

async function workUntil(file) {
  while (!existsSync(at(file))) {
    if (!isSilent) writeSync(sink, chunk);
    await sleep(isSilent ? SILENT_TICK_MS : TICK_MS);
  }
}

process.on('SIGTERM', async () => {
  writeFileSync(at('writing'), '');
  await workUntil('end');
  writeFileSync(at('written'), '');
  process.exit(0);
});
writeFileSync(at('reading'), '');
await workUntil('listen');
const greeting = `INFO ${JSON.stringify({ server_name: name })}\r\n`;
createServer((socket) => socket.on('error', () => undefined).write(greeting)).listen(port, '127.0.0.1');
