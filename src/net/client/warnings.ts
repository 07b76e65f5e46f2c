// Reads the warnings of a successful call from the headers of its reply.

export interface Warnings {
  /** The number of shards that the write could not store. The cluster adds them later. */
  readonly DegradedWrite?: number;
  /** The number of shards that the read had to reconstruct. */
  readonly DegradedRead?: number;
  /** `nearfull`: writes will soon be refused for lack of space. */
  readonly PoolPressure?: string;
  /** The value of `X-Predastore-Overflow`: the disks of the storage class had no room for the write. */
  readonly Overflow?: string;
}

/** Undefined if there are none. */
export function warningsIn(headers: Readonly<Record<string, string>>): Warnings | undefined {
  const { 'x-spx-degraded-write': write, 'x-spx-degraded': read } = headers;
  const { 'x-predastore-pool-pressure': pressure, 'x-predastore-overflow': overflow } = headers;
  if ((write ?? read ?? pressure ?? overflow) === undefined) return undefined;
  return {
    ...(write !== undefined && { DegradedWrite: Number(write) }),
    ...(read !== undefined && { DegradedRead: Number(read) }),
    ...(pressure !== undefined && { PoolPressure: pressure }),
    ...(overflow !== undefined && { Overflow: overflow }),
  };
}

/** The warnings of two writes that belong to one object. */
export function mergedWarnings(one: Warnings | undefined, other: Warnings | undefined): Warnings | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  const DegradedWrite = Math.max(one.DegradedWrite ?? 0, other.DegradedWrite ?? 0);
  return { ...one, ...other, ...(DegradedWrite > 0 && { DegradedWrite }) };
}
