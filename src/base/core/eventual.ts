// Steps of a request return their value if they have it, and a promise only if they must wait.
//
// Such a step may also throw synchronously. A caller that awaits it inside an async function handles both
// cases.

export type Eventual<T> = T | Promise<T>;

/** Calls `next` with the value: at once if it is there, and otherwise when it arrives. */
export function andThen<T, Next>(value: Eventual<T>, next: (value: T) => Eventual<Next>): Eventual<Next> {
  return value instanceof Promise ? value.then(next) : next(value);
}
