// Continues with a value that is usually known at once, without a turn of the event loop in that case.
//
// A step that returns such a value may also throw synchronously. A caller that awaits it inside an async
// function handles both cases.

export type MaybePromise<T> = T | Promise<T>;

export function whenResolved<T, U>(
  value: MaybePromise<T>,
  next: (value: T) => MaybePromise<U>,
): MaybePromise<U> {
  return value instanceof Promise ? value.then(next) : next(value);
}
