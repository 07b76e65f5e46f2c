// Edits the class definitions of a cluster record. The functions are pure, and throw to refuse a change.

import { isDeepStrictEqual } from 'node:util';
import { codeOf, isSameCode } from '../../storage/placement/blob-layout.ts';
import { changedErasure, requestedCode } from '../../cluster/reencoding/erasure-admin.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import {
  STORAGE_CLASS_DEFAULT,
  STORAGE_CLASSES,
  type ClassDefinition,
  type ClassSettings,
  type StorageClassName,
} from '../../contracts/storage-classes.ts';

type Request = RequestOf<'AdminStorageClasses'>;
type Classes = Pick<ClusterRecord, 'erasure' | 'reencoding'> & ClassSettings;

export function definitionOf(settings: ClassSettings, name: StorageClassName): ClassDefinition {
  const definition = findDefinition(settings, name);
  if (definition !== undefined) return definition;
  throw invalidRequest(`${name} has no definition. Define it with predastore class set ${name}.`);
}

/** The definition becomes pending, unless only its overflow changes. */
export function withDefinition<Settings extends Classes>(
  before: Settings,
  name: StorageClassName,
  request: Request,
): Settings {
  const { kind: diskKind, overflow } = request;
  if (diskKind === undefined) throw invalidRequest('The action set needs kind.');
  const after = name === STORAGE_CLASS_DEFAULT ? withStandardCode(before, request) : before;
  const code = name === STORAGE_CLASS_DEFAULT ? undefined : ownCode(name, request);
  const old = findDefinition(before, name);
  const isSame = after === before && isDeepStrictEqual([old?.diskKind, old?.code], [diskKind, code]);
  const pending = !isSame || old?.pending === true;
  const definition = { name, diskKind, ...(code && { code }), ...(overflow && { overflow }) };
  const result = replaced(after, name, pending ? { ...definition, pending } : definition);
  requireOverflow(result, name);
  return result;
}

export function withApplied<Settings extends ClassSettings>(
  before: Settings,
  name: StorageClassName,
): Settings {
  const { pending: _pending, ...definition } = definitionOf(before, name);
  return replaced(before, name, definition);
}

/** An empty list remains after the last class, so that the re-encoder moves its data back. */
export function withoutDefinition<Settings extends ClassSettings>(
  before: Settings,
  name: StorageClassName,
): Settings {
  definitionOf(before, name);
  const user = before.storageClasses?.find(({ overflow }) => overflow === name);
  if (user !== undefined && name !== STORAGE_CLASS_DEFAULT)
    throw invalidRequest(`${user.name} overflows into ${name}. Define it without that overflow first.`);
  return replaced(before, name, undefined);
}

function findDefinition({ storageClasses }: ClassSettings, name: string): ClassDefinition | undefined {
  return storageClasses?.find((definition) => definition.name === name);
}

function replaced<Settings extends ClassSettings>(
  before: Settings,
  name: StorageClassName,
  definition: ClassDefinition | undefined,
): Settings {
  const storageClasses = STORAGE_CLASSES.flatMap(
    (one) => (one === name ? definition : findDefinition(before, one)) ?? [],
  );
  return { ...before, storageClasses };
}

function ownCode(name: StorageClassName, request: Request): NonNullable<ClassDefinition['code']> {
  if (request.data_shards !== undefined || request.parity_shards !== undefined) return requestedCode(request);
  throw invalidRequest(`${name} needs an erasure code. Give --code K+M or --copies N.`);
}

/** A new code ends the job of an earlier `rs set`, which would move the data before the class is applied. */
function withStandardCode<Settings extends Classes>(before: Settings, request: Request): Settings {
  if (request.data_shards === undefined && request.parity_shards === undefined) return before;
  const code = requestedCode(request);
  if (isSameCode(code, codeOf(before.erasure))) return before;
  const { started, ...reencoding } = before.reencoding ?? {};
  const erasure = changedErasure(before.erasure, code, request);
  return { ...before, erasure, ...(started !== undefined && { reencoding }) };
}

function requireOverflow(settings: ClassSettings, name: StorageClassName): void {
  const path = [name];
  for (let next = definitionOf(settings, name).overflow; next !== undefined;) {
    if (path.includes(next))
      throw invalidRequest(
        `The overflows would form a cycle: ${[...path, next].join(', ')}. Choose another class, or none.`,
      );
    path.push(next);
    const isStandard: boolean = next === STORAGE_CLASS_DEFAULT;
    next = (isStandard ? findDefinition(settings, next) : definitionOf(settings, next))?.overflow;
  }
}
