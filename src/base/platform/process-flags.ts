// The Node.js flags of an `s3d`, and the settings that it applies once it runs. They bound the garbage that a
// node holds, and make V8 optimize code early and keep it.
//
// The live heap of a small node is about 45 MiB, so with V8's defaults most of its resident memory is
// garbage. The smaller heap changes the CPU time of requests by less than 5 %, although full collections, of
// about 0.15 s each, are more frequent. Early optimization saves the main thread 10 to 19 % during the first
// large PUTs. Warm-up requests gained nothing, because an empty node has no object to read. Lowering V8's
// other thresholds cost a busy new cluster 7 to 14 % of its rate on two cores.

import { setFlagsFromString } from 'node:v8';

/** The default of Node.js 20 and 22. That of 24 takes 96 MiB more, and saves no CPU time. */
const YOUNG_GENERATION_FLAG = '--max-semi-space-size=16';
/** The options with which an operator sizes the young generation. Node.js also accepts underscores. */
const YOUNG_GENERATION_OPTIONS = /max.(semi.space|heap).size/;

/** V8 reads these before any code of the process runs. `bin/s3d` repeats them. Sizes are in MiB. */
export const NODE_PROCESS_FLAGS = [
  // V8 counts new body buffers towards the limit that triggers a full garbage collection. With its own limit,
  // a node that receives 25 MiB/s collects twice a second. The limit is now 128 MiB, or twice the live heap.
  '--initial-old-space-size=128',
  '--heap-growing-percent=100',
  YOUNG_GENERATION_FLAG,
  // In a quiet process, V8's memory reducer frees the hidden classes that have no instance, and with them the
  // optimized code of the request paths. `MemoryRelease` returns memory without that loss.
  '--no-memory-reducer',
] as const;

/**
 * The flags for an `s3d` with this environment. The command line takes precedence over `NODE_OPTIONS`, so it
 * must leave out what the operator has set there. V8 also aborts if it gets the sizes of the heap and of both
 * its generations.
 */
export function processFlagsFor(environment: NodeJS.ProcessEnv): readonly string[] {
  const isSized = YOUNG_GENERATION_OPTIONS.test(environment['NODE_OPTIONS'] ?? '');
  return NODE_PROCESS_FLAGS.filter((flag) => !isSized || flag !== YOUNG_GENERATION_FLAG);
}

/**
 * Short buffers are slices of a shared one, which each of them keeps alive. The limits of the caches assume
 * this size, and the latest releases of Node.js 24 use 64 KiB.
 */
const SHARED_BUFFER_BYTES = 8 * 1024;

/** Replaces the program and keeps the process id. Node.js has it since 22.15. */
const { execve } = process as {
  execve?: (file: string, args: readonly string[], environment: NodeJS.ProcessEnv) => never;
};

/** Runs this process's command line again with other Node.js flags. Undefined if Node.js cannot. */
export const restartProgram =
  execve &&
  ((flags: readonly string[], environment: NodeJS.ProcessEnv): never =>
    execve(process.execPath, [process.execPath, ...flags, ...process.argv.slice(1)], environment));

/** Call this before the node starts. */
export function applyProcessSettings(): void {
  for (const flag of v8FlagsFor(process.versions.node)) setFlagsFromString(flag);
  Buffer.poolSize = SHARED_BUFFER_BYTES;
}

/**
 * Makes V8's first optimizing compiler, Maglev, take a function after about 40 calls instead of 500. Large
 * requests are few, and would run unoptimized code for the first several GiB. Call this when the node has
 * started, because optimizing the code of the start would only cost time.
 */
export function optimizeEarly(): void {
  if (!process.versions.node.startsWith('24.')) return;
  setFlagsFromString('--invocation-count-for-feedback-allocation=2');
  setFlagsFromString('--invocation-count-for-maglev=40');
  setFlagsFromString('--minimum-invocations-after-ic-update=40');
}

/**
 * Makes V8 free short-lived buffers in the young generation, before 64 MiB of them trigger a full collection.
 * Node.js 20 and 22 do so after 32 MiB. A release does not start with a flag that it does not know.
 */
function v8FlagsFor(version: string): readonly string[] {
  // V8 waits for four times this many MiB of new buffers, whatever `--max-semi-space-size` says.
  if (version.startsWith('24.')) return ['--scavenger-max-new-space-capacity-mb=8'];
  // Here that threshold is fixed, so the full collection has to come later.
  return /^2[56]\./.test(version) ? ['--external-memory-accounted-in-global-limit'] : [];
}
