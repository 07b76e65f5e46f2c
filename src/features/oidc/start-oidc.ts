// Creates the parts of src/features/oidc/: the verifier of tokens, the console's sign-in and the provider
// operations.

import { SecretCipher } from '../../auth/secret-cipher.ts';
import { storageNodes, type Config } from '../../contracts/config/config.ts';
import type { Runtime } from '../../contracts/config/node-settings.ts';
import { missingSupport } from '../../contracts/cluster-version.ts';
import type { VerifyWebIdentity } from '../../contracts/web-identity.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { ConsoleSignIn } from './console-sign-in.ts';
import { ProviderAdmin } from './provider-admin.ts';
import { ProviderConnections } from './provider-connections.ts';
import { TokenVerifier } from './token-verifier.ts';
import { deriveSecret } from '../../base/platform/master-key.ts';

export interface OidcPlan {
  readonly config: Config;
  readonly metadata: Pick<MetadataPlane, 'providers' | 'roles' | 'members'>;
  readonly clusterKey: Uint8Array;
}

export interface Oidc {
  readonly verifyWebIdentity: VerifyWebIdentity;
  readonly admin: ProviderAdmin;
  readonly signIn: ConsoleSignIn;
}

export function createOidc({ config, metadata, clusterKey }: OidcPlan, runtime: Runtime): Oidc {
  const { clock, random } = runtime;
  const { providers, roles, members } = metadata;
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
      missingSupport: () => missingSupport(members, storageNodes(config)),
    }),
  };
}
