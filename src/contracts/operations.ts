// Collects the declarations of all operations of the NATS API, and derives their request and reply types.

import { assert } from '../core/assert.ts';
import type { NodeId } from '../core/ids.ts';
import * as acl from '../service/acl/contract.ts';
import * as admin from '../service/admin/contract.ts';
import * as buckets from '../service/buckets/contract.ts';
import * as cors from '../service/cors/contract.ts';
import * as encryption from '../service/encryption/contract.ts';
import * as lifecycle from '../service/lifecycle/contract.ts';
import * as listing from '../service/listing/contract.ts';
import * as logging from '../service/logging/contract.ts';
import * as minorSettings from '../service/minor-settings/contract.ts';
import * as multipart from '../service/multipart/contract.ts';
import * as notification from '../service/notification/contract.ts';
import * as objectLock from '../service/object-lock/contract.ts';
import * as objects from '../service/objects/contract.ts';
import * as ownership from '../service/ownership/contract.ts';
import * as policy from '../service/policy/contract.ts';
import * as quota from '../service/quota/contract.ts';
import * as rateLimits from '../service/rate-limits/contract.ts';
import * as reading from '../service/reading/contract.ts';
import * as publicAccess from '../service/public-access/contract.ts';
import * as replication from '../service/replication/contract.ts';
import * as replicationStatus from '../service/replication-status/contract.ts';
import * as tagging from '../service/tagging/contract.ts';
import * as versioning from '../service/versioning/contract.ts';
import * as website from '../service/website/contract.ts';
import type { DescribedOperation } from './declaration.ts';

const declared = [
  ...Object.values(acl),
  ...Object.values(admin),
  ...Object.values(buckets),
  ...Object.values(cors),
  ...Object.values(encryption),
  ...Object.values(lifecycle),
  ...Object.values(listing),
  ...Object.values(logging),
  ...Object.values(minorSettings),
  ...Object.values(multipart),
  ...Object.values(notification),
  ...Object.values(objectLock),
  ...Object.values(objects),
  ...Object.values(ownership),
  ...Object.values(policy),
  ...Object.values(publicAccess),
  ...Object.values(quota),
  ...Object.values(rateLimits),
  ...Object.values(reading),
  ...Object.values(replication),
  ...Object.values(replicationStatus),
  ...Object.values(tagging),
  ...Object.values(versioning),
  ...Object.values(website),
];

type Declared = (typeof declared)[number];

/** AWS names in PascalCase, and `AdminStatus`. */
export type OperationName = Declared['name'];
type DeclaredAs<Name extends OperationName> = Extract<Declared, { readonly name: Name }>;

export type OperationDescription = DescribedOperation<OperationName>;

/** What an operation is asked with. */
export type RequestOf<Name extends OperationName> = DeclaredAs<Name>['request']['fitting'];
/** Whether a body comes with the request, or with the answer. */
export type TakesBody<Name extends OperationName> = DeclaredAs<Name>['takesBody'];
export type ReturnsBody<Name extends OperationName> = DeclaredAs<Name>['returnsBody'];
/** What it answers. */
export type ReplyOf<Name extends OperationName> = DeclaredAs<Name>['reply']['fitting'];

const NODE_ID_TOKEN = '{nodeId}';

// Every declaration stands under its own name.
export const operations = Object.fromEntries(
  declared.map((operation) => [operation.name, operation]),
) as unknown as Readonly<Record<OperationName, OperationDescription>>;
export const operationNames = Object.keys(operations) as readonly OperationName[];

export function isOperationName(name: string): name is OperationName {
  return Object.hasOwn(operations, name);
}

/** Where one chosen node answers: `s3.node.3.putobject`. */
export function subjectAtNode(operation: OperationDescription, node: NodeId): string {
  assert(operation.nodeSubject.includes(NODE_ID_TOKEN), `${operation.name} has no subject of a node`);
  return operation.nodeSubject.replace(NODE_ID_TOKEN, String(node));
}
