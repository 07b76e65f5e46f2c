// The kinds of invalid web identity token, each with the error code that AWS gives it.

import { createHmac } from 'node:crypto';

const inSeconds = (seconds) => Math.floor(Date.now() / 1000) + seconds;

/** The claims of a valid token under another header and signature. */
async function resigned(provider, alg, signatureOf) {
  const [header, payload] = (await provider.sign()).split('.');
  const fields = { ...JSON.parse(Buffer.from(header, 'base64url').toString()), alg };
  const signed = `${Buffer.from(JSON.stringify(fields)).toString('base64url')}.${payload}`;
  return `${signed}.${signatureOf(signed)}`;
}

/** Rows of the kind, the code, and a function from a `TestOidcProvider` to the token. */
export const BAD_TOKENS = [
  [
    'is expired',
    'ExpiredTokenException',
    (provider) => provider.sign({ iat: inSeconds(-7200), exp: inSeconds(-3600) }),
  ],
  ['is not yet valid', 'InvalidIdentityToken', (provider) => provider.sign({ nbf: inSeconds(1800) })],
  ['has another audience', 'InvalidIdentityToken', (provider) => provider.sign({ aud: 'another-service' })],
  [
    'has another issuer',
    'InvalidIdentityToken',
    (provider) => provider.sign({ iss: `${provider.issuer}/another` }),
  ],
  ['is unsigned', 'InvalidIdentityToken', (provider) => resigned(provider, 'none', () => '')],
  [
    'has a symmetric algorithm',
    'InvalidIdentityToken',
    (provider) =>
      resigned(provider, 'HS256', (signed) =>
        createHmac('sha256', provider.clientSecret).update(signed).digest('base64url'),
      ),
  ],
  [
    'has the signature of another token',
    'InvalidIdentityToken',
    async (provider) => {
      const [, , signature] = (await provider.sign({ sub: 'bob' })).split('.');
      return resigned(provider, 'RS256', () => signature);
    },
  ],
  ['is oversized', 'ValidationError', (provider) => provider.sign({ padding: 'x'.repeat(20_000) })],
  [
    'is valid for a subject that the role does not trust',
    'AccessDenied',
    (provider) => provider.idToken('bob'),
  ],
];
