// Refuses requests with SlowDown while the process is under pressure, as early as possible.
//
// The node's admission control decides about the requests of system keys, and about those that withdraw
// access (net/admission/revocation-passes.ts). So the gateway lets both pass.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { PredastoreError } from '../../base/core/errors.ts';
import type { PressureGauge } from '../../base/platform/pressure.ts';
import { withdrawsAccess } from '../../contracts/operations.ts';

export class PressureCheck {
  readonly #pressure: PressureGauge | undefined;
  readonly #systemClaims: readonly string[];

  constructor(pressure: PressureGauge | undefined, systemKeys: readonly string[] = []) {
    this.#pressure = pressure;
    this.#systemClaims = systemKeys.map((id) => `AWS4-HMAC-SHA256 Credential=${id}/`);
  }

  /** Checks an S3 request before it is parsed. Returns true if only its operation can decide. */
  checkUnparsed({ method, url = '/', headers }: IncomingMessage, response: ServerResponse): boolean {
    // A false claim gains nothing but the check of its signature.
    if (this.#systemClaims.some((claim) => headers.authorization?.startsWith(claim) === true)) return false;
    // Every S3 operation that withdraws access changes a sub-resource. Anonymous callers are not exempt.
    const changesSubResource = (method === 'PUT' || method === 'DELETE') && url.includes('?');
    if (changesSubResource && (headers.authorization !== undefined || url.includes('Signature=')))
      return true;
    this.check(response);
    return false;
  }

  /** Throws `overloaded` under pressure, unless `operation` withdraws access. */
  check(response: ServerResponse, operation?: string): void {
    if (operation !== undefined && withdrawsAccess(operation)) return;
    const reason = this.#pressure?.();
    if (reason === undefined) return;
    // A kept connection holds a descriptor and memory; a client that retries opens a new one.
    response.shouldKeepAlive = false;
    throw new PredastoreError('overloaded', `the node is not accepting requests: ${reason}`);
  }
}
