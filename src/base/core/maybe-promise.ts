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

/**
 * Like `start().then(onValue, onError)`, but `onError` also receives what `start` throws. The wrappers that
 * every request passes use it, because it creates one promise, and `await` in an async function creates two.
 */
export function whenSettled<T, U>(
  start: () => Promise<T>,
  onValue: (value: T) => MaybePromise<U>,
  onError: (error: unknown) => MaybePromise<U>,
): Promise<U> {
  let started: Promise<T>;
  try {
    started = start();
  } catch (error) {
    return Promise.resolve(error).then(onError);
  }
  return started.then(onValue, onError);
}
