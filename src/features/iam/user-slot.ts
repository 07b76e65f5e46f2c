// Finds the record of a user that CreateUser has created (`userRecordId` of contracts/iam.ts).

import { principalArnOf } from '../../auth/credentials.ts';
import { userRecordId } from '../../contracts/iam.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import type { Administrator } from './administrator.ts';
import { alreadyExists, type Slot } from './entities.ts';

/** How the ids of this store's keys, sessions, roles and users begin. */
export const RESERVED_NAME = /^PDS[KSRU][A-Z0-9]{16}/i;

export function userSlot({ iam: { keys }, account }: Administrator, name: string): Slot<AccessKeyRecord> {
  const id = userRecordId(account, name);
  const title = `user with name ${name}`;
  return {
    title,
    get: () => {
      const record = keys.get(id);
      return record?.iam === undefined ? undefined : record;
    },
    change: async (changed) => {
      if ((await keys.change(id, changed)) !== undefined) return;
      const created = changed(undefined);
      if (created !== undefined && !(await keys.add(created))) throw alreadyExists(title);
    },
  };
}

/** Whether the ARN of a user with this name would be that of an access key or of a user of Spinifex. */
export async function isNameOfOtherUser({ parts, account }: Administrator, name: string): Promise<boolean> {
  if (RESERVED_NAME.test(name)) return true;
  return (await parts.identities.identityOf(account, principalArnOf(account, name))) !== undefined;
}
