// Loaded into an s3d by node-cpu.ts (`node --import`). One SIGUSR2 starts V8's profiler on the main thread,
// and the next one writes the profile to the file that PREDASTORE_BENCH_PROFILE names.

import { renameSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { isMainThread } from 'node:worker_threads';

const SAMPLING_INTERVAL_US = 500;

const file = process.env['PREDASTORE_BENCH_PROFILE'];
let running: Session | undefined;

async function toggle(target: string): Promise<void> {
  if (running === undefined) {
    running = new Session();
    running.connect();
    await running.post('Profiler.enable');
    await running.post('Profiler.setSamplingInterval', { interval: SAMPLING_INTERVAL_US });
    await running.post('Profiler.start');
    return;
  }
  const { profile } = await running.post('Profiler.stop');
  running.disconnect();
  running = undefined;
  writeFileSync(`${target}.new`, JSON.stringify(profile));
  renameSync(`${target}.new`, target);
}

if (isMainThread && file !== undefined) process.on('SIGUSR2', () => void toggle(file));
