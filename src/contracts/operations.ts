// Collects the declarations of all operations of the NATS API, and derives their request and reply types.

import { assert } from '../base/core/assert.ts';
import type { NodeId } from '../base/core/ids.ts';
import { adminAccountRemovals } from './operations/account-removal.ts';
import * as accounts from './operations/accounts.ts';
import * as acl from './operations/acl.ts';
import * as admin from './operations/admin.ts';
import { adminMaintenance } from './operations/maintenance.ts';
import * as adminKeys from './operations/admin-keys.ts';
import { adminStorageClasses } from './operations/storage-classes.ts';
import { adminClock } from './operations/clock.ts';
import { adminFinalizeUpgrade } from './operations/upgrade.ts';
import { adminMetadata } from './operations/metadata-members.ts';
import * as buckets from './operations/buckets.ts';
import * as cors from './operations/cors.ts';
import * as disks from './operations/disks.ts';
import * as doctor from './operations/doctor.ts';
import * as encryption from './operations/encryption.ts';
import * as erasure from './operations/erasure.ts';
import * as fastReads from './operations/fast-reads.ts';
import * as iamProviders from './operations/iam-providers.ts';
import * as iamRoles from './operations/iam-roles.ts';
import * as iamUsers from './operations/iam-users.ts';
import * as joinTokens from './operations/join-tokens.ts';
import * as lifecycle from './operations/lifecycle.ts';
import * as listing from './operations/listing.ts';
import * as logging from './operations/logging.ts';
import * as recovery from './operations/recovery.ts';
import * as lostObjects from './operations/lost-objects.ts';
import * as minorSettings from './operations/minor-settings.ts';
import * as multipart from './operations/multipart.ts';
import * as nodeProcess from './operations/node-process.ts';
import * as notification from './operations/notification.ts';
import * as objectLock from './operations/object-lock.ts';
import * as objects from './operations/objects.ts';
import * as ownership from './operations/ownership.ts';
import * as policy from './operations/policy.ts';
import * as quota from './operations/quota.ts';
import * as rateLimits from './operations/rate-limits.ts';
import * as reading from './operations/reading.ts';
import * as oidcProviders from './operations/oidc-providers.ts';
import * as publicAccess from './operations/public-access.ts';
import { renameObject } from './operations/rename.ts';
import * as replication from './operations/replication.ts';
import * as replicationStatus from './operations/replication-status.ts';
import * as roles from './operations/roles.ts';
import * as settings from './operations/settings.ts';
import * as signIn from './operations/sign-in.ts';
import * as snapshotRestore from './operations/snapshot-restore.ts';
import * as snapshots from './operations/snapshots.ts';
import * as sts from './operations/sts.ts';
import * as tagging from './operations/tagging.ts';
import * as userKeys from './operations/user-keys.ts';
import * as versioning from './operations/versioning.ts';
import * as webhooks from './operations/webhooks.ts';
import * as watch from './operations/watch.ts';
import * as website from './operations/website.ts';
import type { DescribedOperation } from './declaration.ts';

const declared = [
  ...Object.values(accounts),
  ...Object.values(acl),
  ...Object.values(admin),
  adminMaintenance,
  ...Object.values(adminKeys),
  adminAccountRemovals,
  adminMetadata,
  adminClock,
  adminFinalizeUpgrade,
  ...Object.values(buckets),
  ...Object.values(cors),
  ...Object.values(disks),
  ...Object.values(doctor),
  ...Object.values(encryption),
  ...Object.values(erasure),
  ...Object.values(fastReads),
  adminStorageClasses,
  ...Object.values(iamProviders),
  ...Object.values(iamRoles),
  ...Object.values(iamUsers),
  ...Object.values(joinTokens),
  ...Object.values(lifecycle),
  ...Object.values(listing),
  ...Object.values(logging),
  ...Object.values(lostObjects),
  ...Object.values(recovery),
  ...Object.values(minorSettings),
  ...Object.values(multipart),
  ...Object.values(nodeProcess),
  ...Object.values(notification),
  ...Object.values(objectLock),
  ...Object.values(objects),
  ...Object.values(oidcProviders),
  ...Object.values(ownership),
  ...Object.values(policy),
  ...Object.values(publicAccess),
  ...Object.values(quota),
  ...Object.values(rateLimits),
  ...Object.values(reading),
  renameObject,
  ...Object.values(replication),
  ...Object.values(replicationStatus),
  ...Object.values(roles),
  ...Object.values(settings),
  ...Object.values(signIn),
  ...Object.values(snapshotRestore),
  ...Object.values(snapshots),
  ...Object.values(sts),
  ...Object.values(tagging),
  ...Object.values(userKeys),
  ...Object.values(versioning),
  ...Object.values(webhooks),
  ...Object.values(watch),
  ...Object.values(website),
];

type Declared = (typeof declared)[number];

/** AWS names in PascalCase, and `AdminStatus`. */
export type OperationName = Declared['name'];
type DeclaredAs<Name extends OperationName> = Extract<Declared, { readonly name: Name }>;

export type OperationDescription = DescribedOperation<OperationName>;

/** The request type of an operation. */
export type RequestOf<Name extends OperationName> = DeclaredAs<Name>['request']['fitting'];
/** Whether the request or the reply has a body. */
export type TakesBody<Name extends OperationName> = DeclaredAs<Name>['takesBody'];
export type ReturnsBody<Name extends OperationName> = DeclaredAs<Name>['returnsBody'];
/** The reply type of an operation. */
export type ReplyOf<Name extends OperationName> = DeclaredAs<Name>['reply']['fitting'];

const NODE_ID_TOKEN = '{nodeId}';

// The declarations by operation name.
export const operations = Object.fromEntries(
  declared.map((operation) => [operation.name, operation]),
) as unknown as Readonly<Record<OperationName, OperationDescription>>;
export const operationNames = Object.keys(operations) as readonly OperationName[];

export function isOperationName(name: string): name is OperationName {
  return Object.hasOwn(operations, name);
}

export function withdrawsAccess(name: string): boolean {
  return isOperationName(name) && operations[name].withdrawsAccess === true;
}

/** The subject of an operation at one node, such as `s3.node.3.putobject`. */
export function subjectAtNode(operation: OperationDescription, node: NodeId): string {
  assert(operation.nodeSubject.includes(NODE_ID_TOKEN), `${operation.name} has no subject of a node`);
  return operation.nodeSubject.replace(NODE_ID_TOKEN, String(node));
}
