// Finds the claims of an OpenID Connect token by their paths, for trust policies and the console's sign-in.

import { isDeepStrictEqual } from 'node:util';
import type { RequestValue } from './pattern.ts';
import { isObject } from '../../contracts/stored-fields.ts';

type Claims = Readonly<Record<string, unknown>>;

/** The token has the claim, but no value that a condition could compare. */
export const UNREADABLE = Symbol('unreadable claim');

/**
 * The values at a path such as `realm_access.roles`. A name may itself contain dots, as `kubernetes.io` does,
 * so several claims can have one path.
 */
export function claimsAt(
  value: unknown,
  path: string,
  normalize = (name: string): string => name,
): unknown[] {
  if (!isObject(value)) return [];
  return Object.entries(value).flatMap(([written, member]) => {
    const name = normalize(written);
    if (name === path) return member === null || member === undefined ? [] : [member];
    return path.startsWith(`${name}.`) ? claimsAt(member, path.slice(name.length + 1), normalize) : [];
  });
}

/** `path` is in lower case, because condition keys ignore case. */
export function conditionValueOf(claims: Claims, path: string): RequestValue | typeof UNREADABLE {
  const [value, ...others] = claimsAt(claims, path, (name) => name.toLowerCase());
  if (value === undefined) return isDistributed(claims, path) ? UNREADABLE : undefined;
  if (others.some((other) => !isDeepStrictEqual(other, value))) return UNREADABLE;
  if (isScalar(value)) return String(value);
  return Array.isArray(value) && value.every(isScalar) ? value.map(String) : UNREADABLE;
}

/** OpenID Connect Core, 5.6.2. Microsoft Entra ID sends such a reference for a user with many groups. */
function isDistributed({ _claim_names: names }: Claims, path: string): boolean {
  return (
    isObject(names) && Object.keys(names).some((name) => `${path}.`.startsWith(`${name.toLowerCase()}.`))
  );
}

function isScalar(value: unknown): value is string | number | boolean {
  return typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';
}
