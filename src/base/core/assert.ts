// Assertions that detect programming errors. Invalid external input gets a PredastoreError instead.

/** Thrown when an invariant is violated. Callers must not catch it and continue. */
export class AssertionFailure extends Error {
  override readonly name = 'AssertionFailure';
}

/** Aborts the current operation if an invariant does not hold. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionFailure(message);
}

/** Narrows `T | undefined` where `undefined` would be a programming error. */
export function present<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new AssertionFailure(`missing: ${what}`);
  return value;
}
