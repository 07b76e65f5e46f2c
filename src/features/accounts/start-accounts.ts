// Connects the admin operations on accounts and users to the metadata and to the IAM feature.

import { accessKeyCipher } from '../../cluster/start-identities.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { resultHandlers, type ServiceParts } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { startIam } from '../iam/start-iam.ts';
import { Accounts } from './accounts.ts';
import { ImportedUsers } from './imported-users.ts';
import { Users } from './users.ts';
import { adminOrigins } from '../keys/operations.ts';
import { startKeys } from '../keys/start-keys.ts';

export function startAccounts(node: FeatureContext, runtime: Runtime) {
  const { config, metadata, identities } = node;
  const keys = node.started(startKeys);
  const { iam } = node.started(startIam);
  const logger = runtime.logger.child({ part: 'accounts' });
  const accounts = new Accounts({ config, metadata, identities, keys }, { ...runtime, logger });
  const cipher = accessKeyCipher(node.clusterKey);
  return {
    handlers: (service: ServiceParts) => {
      const users = new Users({ config, metadata, keys, service, iam, logger });
      const { credentials } = identities;
      const imported = new ImportedUsers({
        keys: metadata.accessKeys,
        credentials,
        cipher,
        revocations: keys.revocations,
        clock: runtime.clock,
        service,
        iam,
        logger,
      });
      const originOf = adminOrigins(metadata, service);
      return resultHandlers({
        AdminAccounts: (request) => accounts.list(request),
        AdminCreateAccount: (request) => accounts.create(request),
        AdminDeleteAccount: (request) => accounts.delete(request),
        AdminUsers: (request) => users.list(request),
        AdminAddUser: async (request, { context }) => users.add(request, await originOf(context)),
        AdminImportUser: async (request, { context }) => imported.put(request, await originOf(context)),
        AdminRemoveUser: (request) => users.remove(request),
      });
    },
  } satisfies Feature;
}
