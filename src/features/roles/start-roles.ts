// Connects the admin operations for roles and revocations to the metadata and to the identities of a node.

import { principalArnOf } from '../../auth/credentials.ts';
import { isFirstKeyOf } from '../../contracts/key-derivation.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { Revocations } from './revocations.ts';
import { RoleAdmin } from './role-admin.ts';
import type { Identities } from '../../cluster/start-identities.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import type { Feature } from '../feature.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';

interface RolesPlan {
  readonly metadata: MetadataPlane;
  readonly identities: Pick<Identities, 'accounts' | 'identities'>;
}

export function createRoleAdmin(
  { metadata, identities }: RolesPlan,
  { clock, random, logger }: Runtime,
): RoleAdmin {
  const { roles, providers } = metadata;
  return new RoleAdmin({
    roles,
    providers,
    arnOfKey: (id) => identities.accounts.principalOf(id) ?? arnOfUserOf(metadata, id),
    // Only Spinifex resolves the ARN of an assumed role. That also finds its roles that have a path.
    isSpinifexRole: async ({ account, name }) => {
      const arn = `arn:aws:sts::${account}:assumed-role/${name}/any`;
      return (await identities.identities.identityOf(account, arn)) !== undefined;
    },
    hasBucket: (name) => metadata.viewedBucket(name) !== undefined,
    clock,
    random,
    logger: logger.child({ part: 'roles' }),
  });
}

/** The key of an IAM user is no principal. It signs as that user. */
function arnOfUserOf({ accessKeys }: MetadataPlane, id: string): string | undefined {
  const key = accessKeys.get(id);
  const user = key?.derived && accessKeys.get(key.derived.user);
  if (key === undefined || !isFirstKeyOf(key, user) || user.iam === undefined) return undefined;
  return principalArnOf(user.account, user.name);
}

export function startRoles(plan: RolesPlan & { readonly time: TrustedTime }, runtime: Runtime) {
  const admin = createRoleAdmin(plan, runtime);
  const handlers = resultHandlers({
    AdminCreateRole: admin.create,
    AdminSetRole: admin.set,
    AdminListRoles: admin.list,
    AdminDeleteRole: admin.delete,
    AdminRevokeRoleSessions: admin.revokeSessions,
    AdminRevokeSession: new Revocations(plan.metadata, runtime.logger.child({ part: 'roles' }), plan.time)
      .revoke,
  });
  return { handlers: () => handlers } satisfies Feature;
}
