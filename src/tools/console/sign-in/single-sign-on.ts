// The browser's part of the sign-in by OpenID Connect: it leaves for the provider and handles the return.
//
// The state, the nonce and the PKCE verifier must survive that navigation, so they wait in the tab's
// `sessionStorage` and are deleted on return. They are useless without the code, which is never stored.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { callSignIn } from '../session.ts';

const CONSOLE_PATH = '/-/console';
const CALLBACK_PREFIX = `${CONSOLE_PATH}/sign-in/`;
const STORAGE_KEY = 'predastore-sign-in';

interface Attempt extends Omit<ReplyOf<'StartSignIn'>, 'url'> {
  readonly provider: string;
  /** The view that the user had asked for. */
  readonly hash: string;
}

export async function leaveForProvider(provider: string): Promise<void> {
  const { url, ...secrets } = await callSignIn('StartSignIn', { provider });
  const attempt: Attempt = { ...secrets, provider, hash: location.hash };
  sessionStorage.setItem(STORAGE_KEY, JSON.stringify(attempt));
  location.assign(url);
}

export function isReturnFromProvider(): boolean {
  return location.pathname.startsWith(CALLBACK_PREFIX);
}

/** Removes the code from the address bar and the tab's history, and then exchanges it. */
export async function finishSingleSignOn(): Promise<ReplyOf<'FinishSignIn'>> {
  const callback = location.pathname + location.search;
  history.replaceState(null, '', CONSOLE_PATH);
  const stored = sessionStorage.getItem(STORAGE_KEY);
  sessionStorage.removeItem(STORAGE_KEY);
  if (stored === null) throw new Error('This sign-in was not started in this tab. Sign in again.');
  const { hash, ...attempt } = JSON.parse(stored) as Attempt;
  history.replaceState(null, '', CONSOLE_PATH + hash);
  return callSignIn('FinishSignIn', { ...attempt, callback });
}
