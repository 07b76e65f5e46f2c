// Lists the wrappers around the handler of every operation, in the order in which a request passes them.
//
// A reply or an error passes them in reverse. The wrappers are applied once, when the node starts. Each one
// reads the declaration of an operation, and returns the handler unchanged if it does not apply.

import type { LogDelivery } from '../../contracts/access-log.ts';
import { withCurrentView } from './access/current-view.ts';
import {
  concealKeys,
  type RecordCapacity,
  requireCallers,
  requirePayers,
  withCapacityCheck,
} from './access/guards.ts';
import { type RevocationRoom, withRevocationRoom } from './access/revocation-room.ts';
import { requireValidSessions } from './access/session-guard.ts';
import { withoutCannedAcls } from './acl/ignored-acls.ts';
import { withDelayedReplies } from './fast-reads/delayed-replies.ts';
import type { OperationTable, ServiceParts } from './handler.ts';
import { withIdempotency, type IdempotencyStores } from './idempotency/idempotent.ts';
import { logDelivery } from './logging/delivery.ts';
import { type WarningParts, withNoEffectWarnings } from './no-effect/warnings.ts';
import { withMinioKeys } from './objects/minio-keys.ts';

type Wrapper = (table: OperationTable) => OperationTable;
export type Stage = readonly [name: string, wrap: Wrapper];

/** What only the wrappers need. */
interface PipelineParts {
  readonly recordAccesses: Wrapper;
  readonly logChanges: Wrapper;
  readonly deliverLogsWith: (delivery: LogDelivery) => void;
  readonly idempotency: IdempotencyStores;
  readonly capacity: RecordCapacity & RevocationRoom;
  readonly keyUses: { readonly tracking: Wrapper };
  readonly warnings: WarningParts;
  readonly features: Wrapper;
}

export function requestPipeline(parts: ServiceParts, own: PipelineParts): readonly Stage[] {
  const acceptLogs: Wrapper = (table) => {
    own.deliverLogsWith(logDelivery(table.PutObject));
    return table;
  };
  return [
    // First, so that the log has every outcome, including refusals and stored replies.
    ['access log', own.recordAccesses],
    // Before the capacity check, so that a retry gets its stored reply even if the store has become full.
    ['idempotency', (table) => withIdempotency(table, own.idempotency, parts.sessions)],
    // After idempotency, because a retry that gets a stored reply changes nothing.
    ['change log', own.logChanges],
    // The objects of bucket logs enter here. They are not logged themselves, and pass everything below.
    ['log delivery', acceptLogs],
    // Refuses new records while the metadata store is full, before the client sends a body.
    ['capacity', (table) => withCapacityCheck(table, own.capacity)],
    // Before the limits and the access checks, because a refused request also counts as a use of its key.
    ['key use', (table) => own.keyUses.tracking(table)],
    // Adds a header to a successful reply if a part of the request had no effect.
    ['no-effect warning', (table) => withNoEffectWarnings(table, own.warnings)],
    // After the warning, which reports the ACL. Before every access check, so that it needs no permission.
    ['canned ACL', (table) => withoutCannedAcls(parts, table)],
    // Before the barrier, so that a read that is repeated on a newer view counts once.
    ['rate limit', (table) => parts.rateLimits.limiting(table)],
    // Refuses anonymous callers. This reads no metadata, so it needs neither a barrier nor a delay.
    ['account', (table) => requireCallers(parts, table)],
    // Before every stage that uses a key. After the limits, because it passes a barrier of its own.
    ['MinIO key', (table) => withMinioKeys(parts, table)],
    // Encloses everything else that reads metadata, because a refusal can reveal a change too.
    ['delayed reply', (table) => withDelayedReplies(parts, table)],
    // The read barrier. Everything below decides on metadata that is at least as new as the request.
    ['current view', (table) => withCurrentView(parts, table)],
    // Refuses a session that has ended, before it can learn anything about a bucket.
    ['session', (table) => requireValidSessions(parts, table)],
    // Exempts a revocation from the capacity limits. After the barrier, because it asks who the caller is.
    ['revocation', (table) => withRevocationRoom(parts, own.capacity, table)],
    // Requires the caller's consent in a Requester Pays bucket.
    ['payer', (table) => requirePayers(parts, table)],
    // Turns the handler's 404 into a 403 for a caller who may not list the bucket.
    ['concealed key', (table) => concealKeys(parts, table)],
    // Last, because features extend or take over handlers, and every check applies to what they do.
    ['features', own.features],
  ];
}
