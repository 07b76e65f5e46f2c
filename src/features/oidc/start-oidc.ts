// Creates the verifier of OIDC tokens and the console's sign-in, and handles the operations on providers.

import { SecretCipher } from '../../auth/secret-cipher.ts';
import type { Config } from '../../contracts/config/config.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { ConsoleSignIn } from './console-sign-in.ts';
import { ProviderAdmin } from './provider-admin.ts';
import { ProviderConnections } from './provider-connections.ts';
import { TokenVerifier } from './token-verifier.ts';
import { deriveSecret } from '../../base/platform/master-key.ts';
import { resultHandlers } from '../../s3/service/handler.ts';

export interface OidcPlan {
  readonly config: Config;
  readonly metadata: Pick<MetadataPlane, 'providers' | 'roles'>;
  readonly clusterKey: Uint8Array;
}

export function startOidc(plan: OidcPlan, runtime: Runtime) {
  const oidc = createOidc(plan, runtime);
  const { admin } = oidc;
  const handlers = resultHandlers({
    AdminAddOidcProvider: (request) => admin.add(request),
    AdminSetOidcProvider: (request) => admin.set(request),
    AdminListOidcProviders: (request) => admin.list(request),
    AdminRemoveOidcProvider: async (request) => {
      await admin.remove(request);
      return {};
    },
    AdminTestOidcProvider: (request) => admin.test(request),
  });
  return { ...oidc, handlers: () => handlers };
}

export function createOidc({ config, metadata, clusterKey }: OidcPlan, runtime: Runtime) {
  const { clock, random } = runtime;
  const { providers, roles } = metadata;
  const cipher = new SecretCipher(deriveSecret(clusterKey, 'oidc client secrets v1'));
  const internalHosts = config.s3.internalOidcHosts;
  const common = {
    providers,
    internalHosts,
    cipher,
    clock,
    random,
    logger: runtime.logger.child({ part: 'oidc' }),
  };
  const connections = new ProviderConnections(common);
  const verifier = new TokenVerifier({ ...common, connections });
  return {
    verifyWebIdentity: verifier.verifyWebIdentity,
    signIn: new ConsoleSignIn({ ...common, connections, verifier }),
    admin: new ProviderAdmin({
      ...common,
      roles,
    }),
  };
}
