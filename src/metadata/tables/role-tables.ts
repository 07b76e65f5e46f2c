// Stores the roles and OIDC providers of operators and tenants. Older nodes keep these notes without reading
// them.

import { userRecordId } from '../../contracts/iam.ts';
import type { ProviderTable, RoleTable } from '../../contracts/roles.ts';
import { PROVIDERS, ROLES } from '../records/kinds.ts';
import { recordTable } from './record-table.ts';
import type { TableParts } from './table-parts.ts';

const PRINCIPAL = /^arn:aws:(?:iam|sts)::(\d{12}):(user|role|assumed-role)\/([^/]+)/;

/** `catchUp` need not wait for LMDB, because the records are decoded in memory. */
export function roleTable(parts: TableParts, catchUp: RoleTable['catchUp']): RoleTable {
  const { sessions, accessKeys } = parts.view.decoded;
  const get: RoleTable['get'] = (account, name) => sessions.roles.get(`${account}/${name}`)?.record;
  const userCreated = (account: string, name: string): string | undefined => {
    // An operator can import a key under the id of a revoked one.
    const key = accessKeys.get(name)?.record;
    // A key that a tenant created is no principal: its user is.
    if (key?.account === account) return key.derived === undefined ? key.created : undefined;
    const user = accessKeys.get(userRecordId(account, name))?.record;
    return user?.name === name ? user.created : undefined;
  };
  return {
    get,
    list: () => [...sessions.roles.records().values()],
    catchUp,
    change: (account, name, changed) => recordTable(parts, ROLES).change(`${account}/${name}`, changed),
    principalId: (arn) => {
      const [, account = '', kind, name = ''] = PRINCIPAL.exec(arn) ?? [];
      return kind === 'user' ? userCreated(account, name) : get(account, name)?.id;
    },
  };
}

export function providerTable(parts: TableParts, catchUp: ProviderTable['catchUp']): ProviderTable {
  const { providers } = parts.view.decoded.sessions;
  return {
    get: (account, name) => providers.get(`${account}/${name}`)?.record,
    list: () => [...providers.records().values()],
    catchUp,
    change: (account, name, changed) => recordTable(parts, PROVIDERS).change(`${account}/${name}`, changed),
  };
}
