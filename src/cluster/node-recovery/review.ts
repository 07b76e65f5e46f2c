// The types that the parts of `predastore recover` share. Each part looks at one kind of source, changes
// nothing, and adds what it found and what it would do to the review.

import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { invalidConfig, PredastoreError } from '../../base/core/errors.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import type { NodeKeys } from '../../storage/data-directory/node-keys.ts';
import type { PeerAddress } from '../../net/transport/transport.ts';

export interface RecoverOptions {
  readonly disks: readonly string[];
  readonly backups: readonly string[];
  readonly peers: readonly PeerAddress[];
  readonly without: readonly number[];
  readonly rebuilds: boolean;
  readonly replacesView: boolean;
  readonly completesUploads: boolean;
}

export interface FoundView {
  readonly stream: string;
  readonly applied: number;
  readonly appliedMs?: number | undefined;
  readonly fence: string;
  /** The stream that its stream was restored from. */
  readonly continues?: string | undefined;
  readonly damage?: string | undefined;
  readonly unusable?: string | undefined;
  /** The disk has reported an error, which may pass (`UnreadableViewError`). */
  readonly unreadable?: { readonly path: string; readonly isRepairable: boolean } | undefined;
  /** The file of a view that was moved aside and never replaced. The next start takes it back. */
  readonly setAsideAs?: string | undefined;
}

/** A corrupt LMDB file can end the process that reads it, so the caller runs these checks in another one. */
export interface FileChecks {
  view(directory: string): Promise<FoundView>;
  /** What is wrong with the index of a disk; undefined if nothing. */
  index(diskPath: string): Promise<string | undefined>;
}

export interface Step {
  /** What the step does, in the imperative. */
  readonly text: string;
  /** Changes nothing that a second call could not do again. */
  run(): Promise<unknown>;
}

export interface Review {
  readonly settings: NodeSettings;
  readonly options: RecoverOptions;
  readonly keys: NodeKeys;
  readonly checks: FileChecks;
  readonly runtime: Omit<Runtime, 'metrics'>;
  readonly directory: DataDirectory;
  readonly found: string[];
  readonly steps: Step[];
  readonly losses: string[];
}

export function refusal(cause: string, remedy: string): PredastoreError {
  return invalidConfig(`${cause}. ${remedy}. Nothing was changed.`);
}
