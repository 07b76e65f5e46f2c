// Remembers across restarts that Vault has refused the secret id of this node, in a file of its data
// directory. A node that keeps restarting would otherwise make Vault lock the role for all nodes.
//
// The file holds a digest, never the secret id. If it is lost or damaged, the node tries one more login.

import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../base/core/errors.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { count, fields, firstVersion, parsed, text } from '../../contracts/stored-fields.ts';

/** By default, Vault forgets failed logins after 15 minutes without one. */
const REMEMBERED_MS = 20 * 60_000;

const refusalFields = fields({ v: firstVersion, sha256: text, atMs: count }, {});

export interface RefusedSecretParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly directory: string;
}

export class RefusedSecret {
  readonly #parts: RefusedSecretParts;
  readonly #path: string;

  constructor(parts: RefusedSecretParts) {
    this.#parts = parts;
    this.#path = join(parts.directory, 'vault-refusal.json');
  }

  /** How much longer the node must not send these ids; zero if it may. */
  async pauseMs(roleId: string, secretId: string): Promise<number> {
    const stored = await ifExists(readFile(this.#path)).catch((error: unknown) => this.#warn(error));
    const refusal = parsed(refusalFields, stored);
    if (refusal?.sha256 !== digestOf(roleId, secretId)) return 0;
    // A time far in the future comes from a wrong clock, and must not keep the node out.
    return Math.max(0, REMEMBERED_MS - Math.abs(this.#parts.clock.nowMs() - refusal.atMs));
  }

  async note(roleId: string, secretId: string): Promise<void> {
    const { clock } = this.#parts;
    const refusal = { v: 1, sha256: digestOf(roleId, secretId), atMs: Math.floor(clock.nowMs()) };
    await replaceFile(this.#path, JSON.stringify(refusal), PRIVATE_MODE).catch((error: unknown) =>
      this.#warn(error),
    );
  }

  #warn(error: unknown): undefined {
    const details = { path: this.#path, reason: messageOf(error) };
    this.#parts.logger.warn('The node cannot remember a secret id that Vault has refused', details);
    return undefined;
  }
}

function digestOf(roleId: string, secretId: string): string {
  return createHash('sha256')
    .update(JSON.stringify([roleId, secretId]))
    .digest('hex');
}
