// Declares the anonymous operations by which the console signs a user in with OpenID Connect. Gateways serve
// them at `POST /-/sign-in/<Operation>`, and nodes accept them only from gateways.

import { operation } from '../declaration.ts';
import { list, object, text } from '../shape.ts';
import { GROUP_ROLES_MAX } from '../web-identity.ts';

const RANDOM = '^[A-Za-z0-9_-]+$';

const support = { remark: 'an extension for the console: `POST /-/sign-in/OPERATION`' };
const provider = text([1, 64], 'The display name of a provider.');
const consoleOrigin = text([1, 300], 'The scheme and host of the console. The gateway sets it.').optional();
const attempt = {
  state: text([43, 128], 'Ties the response of the provider to this browser.', RANDOM),
  nonce: text([43, 128], 'Ties the ID token to this attempt.', RANDOM),
  code_verifier: text([43, 128], 'The secret of PKCE.', RANDOM),
};

export const listSignInProviders = operation('ListSignInProviders', {
  kind: 'read',
  about: 'Lists the display names of the providers that users of the console can sign in with.',
  support,
  errors: [],
  request: {},
  reply: { providers: list(10_000, provider) },
});

export const startSignIn = operation('StartSignIn', {
  kind: 'change',
  about:
    'Returns the authorization URL of a provider, and the values that the browser keeps for FinishSignIn.',
  support,
  errors: ['IDPCommunicationError', 'InvalidRequest'],
  request: { provider, console_origin: consoleOrigin },
  reply: { url: text(16_384, 'Where the browser goes.'), ...attempt },
});

export const finishSignIn = operation('FinishSignIn', {
  kind: 'change',
  about: 'Exchanges an authorization code, and returns a session for each role that the user may choose.',
  support,
  returnsSecret: true,
  errors: [
    'ExpiredTokenException',
    'IDPCommunicationError',
    'IDPRejectedClaim',
    'InvalidIdentityToken',
    'InvalidRequest',
  ],
  request: {
    provider,
    console_origin: consoleOrigin,
    callback: text([1, 16_384], 'The path and query that the provider redirected the browser to.'),
    ...attempt,
  },
  reply: {
    user: text(255, 'The name of the user, for display.'),
    sessions: list(
      [1, GROUP_ROLES_MAX],
      object({
        account: text(12),
        role: text(64),
        access_key_id: text(128),
        secret_access_key: text(128),
        session_token: text(16_384),
        expiration: text(32),
      }),
      'In the order of the role names.',
    ),
  },
});
