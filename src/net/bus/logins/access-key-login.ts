// The client's side of a login with an access key or a session.
//
// Invariant: the secret is sent only to an embedded server of Predastore, and only over TLS or loopback.

import type { Authenticator, ServerInfo } from '@nats-io/transport-node';
import { invalidConfig } from '../../../base/core/errors.ts';
import type { DialedServer } from '../body/chunk-wire.ts';
import { LOGIN_ID } from './login-subjects.ts';

export interface AccessKeyLogin {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** Separates the secret of a session from its token in the password. */
export const TOKEN_SEPARATOR = ':';
/** NATS tells a client no reason. */
export const REFUSAL_CAUSES =
  'The access key may be wrong, expired or revoked, or lack its session token. Keys of Spinifex cannot log in, external NATS servers need their own credentials, every node must be upgraded, and [nats] logins must not be false. The log of the NATS server has the reason';

/** As `natsServerName` writes it. */
const EMBEDDED_NAME = /^predastore-\d/;
const LOOPBACK = /^(::1$|(::ffff:)?127\.)/;

export function isEmbeddedServer(info: ServerInfo | undefined): boolean {
  return info?.auth_required === true && EMBEDDED_NAME.test(info.server_name);
}

/** Options for one connection. With `isOptional`, an external server is no error, and gets no secret. */
export function loginOptions(
  { accessKeyId: user, secretAccessKey, sessionToken }: AccessKeyLogin,
  isOptional: boolean,
): { readonly authenticator: Authenticator; readonly checkServer: (server: DialedServer) => void } {
  const pass =
    sessionToken === undefined ? secretAccessKey : secretAccessKey + TOKEN_SEPARATOR + sessionToken;
  let isEmbedded = false;
  return {
    checkServer: ({ info, isEncrypted, address }) => {
      isEmbedded = isEmbeddedServer(info);
      if (!isEmbedded && isOptional) return;
      if (!isEmbedded)
        throw invalidConfig(
          `${address} is an external NATS server, and only embedded ones accept access keys. Use its own credentials, and sign the requests`,
        );
      if (!LOGIN_ID.test(user)) throw invalidConfig('the access key id is malformed');
      if (!isEncrypted && !LOOPBACK.test(address))
        throw invalidConfig(
          `the NATS server at ${address} does not use TLS, so the secret access key was not sent. Ask the operator to turn on TLS for NATS`,
        );
    },
    authenticator: () => (isEmbedded ? { user, pass } : undefined),
  };
}
