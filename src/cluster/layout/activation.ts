// Adds a node that has joined to the placement ring, at its first start.
//
// `predastore join` leaves a marker in the data directory, and the node removes it once it is in the ring. A
// node that an operator drains later therefore does not add itself again. The marker also carries
// `--no-parity`, so that a join whose node never starts leaves the cluster its automatic code.

import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { checked, fields, flag, is, text, type Check, type TypeOf } from '../../contracts/stored-fields.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { backoffMs } from '../../base/platform/random.ts';

const RETRY_BASE_MS = 200;
const RETRY_MAX_MS = 10_000;

const weight: Check<number> = is((value) => typeof value === 'number');
const markerFields = fields(
  { v: is((value) => value === 1) },
  { weight, domain: text, declinesParity: flag },
);

export type Activation = Omit<TypeOf<typeof markerFields>, 'v'>;

export interface ActivationPlan {
  readonly self: NodeId;
  readonly directory: DataDirectory;
  readonly isInRing: () => boolean;
  /** Chooses the code 1+0. Resolves with false if parity was chosen since the join. */
  readonly declineParity: () => Promise<boolean>;
  readonly changeRing: (request: RequestOf<'AdminMembership'>) => Promise<unknown>;
}

function markerFile({ path }: DataDirectory): string {
  return join(path, 'joining.json');
}

export function writeActivationMarker(directory: DataDirectory, activation: Activation): Promise<void> {
  return replaceFile(markerFile(directory), `${JSON.stringify({ v: 1, ...activation })}\n`, PRIVATE_MODE);
}

export function isActivationPending(directory: DataDirectory): boolean {
  return existsSync(markerFile(directory));
}

/** Resolves when the node is in the ring, or `signal` is aborted. Concurrent joins make attempts fail. */
export async function activate(
  { self, directory, isInRing, declineParity, changeRing }: ActivationPlan,
  { clock, random, logger }: Pick<Runtime, 'clock' | 'random' | 'logger'>,
  signal: AbortSignal,
): Promise<void> {
  const file = markerFile(directory);
  for (let attempt = 0; !signal.aborted && existsSync(file); attempt += 1) {
    try {
      const marker = checked(markerFields, JSON.parse(await readFile(file, 'utf8')), file);
      const { v: _, declinesParity, ...placement } = marker;
      // A second node in the ring would bring parity, so the choice comes first.
      if (declinesParity === true && !(await declineParity()))
        logger.warn('--no-parity has no effect, because parity was chosen since this machine joined');
      if (!isInRing()) await changeRing({ action: 'add', node: self, ...placement });
      await rm(file);
    } catch (error) {
      logger.warn('this node has not entered the ring yet, and tries again', { reason: messageOf(error) });
      await clock.sleep(backoffMs(random, attempt, RETRY_BASE_MS, RETRY_MAX_MS), signal);
    }
  }
}
