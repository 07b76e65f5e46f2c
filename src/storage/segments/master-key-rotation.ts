// Rotates the master key of a data directory that no process has open, and checks which master key a
// directory needs.

import type { Files } from '../../base/platform/files.ts';
import type { Random } from '../../base/platform/random.ts';
import { opensWith, rewrapKeys, unwrapWith } from './format/data-key.ts';
import { StateFile } from './format/state-file.ts';
import { masterKeysOf } from './store-options.ts';

export interface RotateOptions {
  readonly directory: string;
  readonly files: Files;
  readonly random: Random;
  readonly masterKey: Uint8Array;
  readonly previousMasterKey: Uint8Array | undefined;
}

export type RotateOutcome = 'no store' | 'unchanged' | 'rotated';

/** Wraps the data keys with `masterKey`. May be repeated, also after it was interrupted. */
export async function rotateMasterKeyOffline(options: RotateOptions): Promise<RotateOutcome> {
  const { directory, files, random, masterKey } = options;
  const state = await StateFile.load(files, directory);
  if (state === undefined) return 'no store';
  const { storeId, keySlots } = state.current;
  const { keys, isCurrent } = unwrapWith(masterKeysOf(options), storeId, keySlots);
  if (isCurrent) return 'unchanged';
  await state.update(() => ({ keySlots: rewrapKeys(masterKey, keys, random) }));
  return 'rotated';
}

/**
 * Throws `invalid-key-file` if none of the master keys opens the directory; a directory without a store
 * accepts any. Call it before starting anything else: with a wrong key, a node would wait for NATS servers
 * that reject it, without reporting the cause.
 */
export async function requireMatchingMasterKey(options: Omit<RotateOptions, 'random'>): Promise<void> {
  const state = await StateFile.load(options.files, options.directory);
  if (state !== undefined) unwrapWith(masterKeysOf(options), state.current.storeId, state.current.keySlots);
}

/** Whether `masterKey` already opens a directory. It only reads, so it may be called while a node runs. */
export async function isWrappedWith(
  files: Files,
  directory: string,
  masterKey: Uint8Array,
): Promise<boolean> {
  const state = await StateFile.load(files, directory);
  if (state === undefined) return true;
  const { storeId, keySlots } = state.current;
  return keySlots.every((slot) => opensWith(masterKey, storeId, slot));
}
