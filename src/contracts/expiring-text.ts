// Words one entry of the list of expiring versions, for the report of a recovery and for the whole list.

import type { ReplyOf } from './operations.ts';

export type ExpiringVersion = NonNullable<ReplyOf<'AdminRecovery'>['expiring']>[number];

export function expiringText({ date, action, bucket, key, version_id: id, rule }: ExpiringVersion): string {
  const name = `${bucket} ${JSON.stringify(key)}${id === undefined ? '' : ` (version ${id})`}`;
  return `${date.replace(/\.\d+/, '')}  ${action.padEnd(6)}  ${name}  by rule ${JSON.stringify(rule)}`;
}
