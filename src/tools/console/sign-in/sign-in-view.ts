// The pages before a user is signed in: the form for an access key, the providers, and the choice of a role.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { attempt, showPage } from '../dialog.ts';
import { button, fill, h, type Child } from '../dom.ts';
import { nameText } from '../format.ts';
import { callSignIn, describeFailure, isRefusal, Refusal, type Login } from '../session.ts';
import { canSaveLogin, forgetLogin, savedLogin } from './saved-login.ts';
import { finishSingleSignOn, isReturnFromProvider, leaveForProvider } from './single-sign-on.ts';

/** Shows the console, or rejects with the reason why the credentials do not work. */
type Enter = (login: Login) => Promise<void>;
type RoleSession = ReplyOf<'FinishSignIn'>['sessions'][number];

/** Runs when the page loads: finishes a single sign-on, resumes the saved login, or shows the form. */
export function startSignIn(enter: Enter): void {
  showCentered(h('p', { class: 'muted', role: 'status' }, 'Signing in …'));
  const entering = isReturnFromProvider()
    ? finishSingleSignOn().then((reply) => chooseRole(reply, enter))
    : savedLogin().then((login) => (login === undefined ? showSignIn(enter) : resume(login, enter)));
  entering.catch((error: unknown) => showSignIn(enter, describeFailure(error)));
}

/** Only a refusal of the credentials ends a saved login. An outage says nothing about them. */
async function resume(login: Login, enter: Enter): Promise<void> {
  try {
    await enter(login);
  } catch (error) {
    if (error instanceof Refusal && [400, 403].includes(error.status)) throw error;
    const choices = [
      button('Try again', () => startSignIn(enter), { class: 'primary' }),
      button('Sign out', () => showSignIn(enter), { class: 'quiet' }),
    ];
    const problem = h('p', { class: 'problem', role: 'alert' }, describeFailure(error));
    showCentered(h('form', { class: 'card sign-in' }, h('h1', {}, 'Predastore'), problem, choices));
  }
}

/** Ends the saved login. `notice` says why the user has to sign in again. */
export function showSignIn(enter: Enter, notice = ''): void {
  document.title = 'Predastore';
  attempt(forgetLogin);
  showForm(enter, notice);
}

function showCentered(content: Child): void {
  showPage(h('main', { class: 'center' }, content));
}

function showForm(enter: Enter, notice: string): void {
  const id = h('input', { name: 'username', autocomplete: 'username', required: true, spellcheck: 'false' });
  const secret = h('input', {
    name: 'password',
    type: 'password',
    autocomplete: 'current-password',
    required: true,
  });
  const problem = h('p', { class: 'problem', role: 'alert', hidden: notice === '' }, notice);
  const confirm = h('button', { class: 'primary' }, 'Sign in');
  const run = (control: HTMLButtonElement, work: Promise<void>): void => {
    control.disabled = true;
    work
      .catch((error: unknown) => {
        problem.hidden = false;
        problem.textContent = describeFailure(error);
      })
      .finally(() => (control.disabled = false));
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    run(confirm, enter({ keys: { accessKeyId: id.value.trim(), secretAccessKey: secret.value.trim() } }));
  };
  const providerButton = (name: string): Child => {
    const control = button(`Continue with ${nameText(name)}`, () => run(control, leaveForProvider(name)));
    return control;
  };
  showCentered(
    h(
      'form',
      { class: 'card sign-in', submit },
      h('h1', {}, 'Predastore'),
      h('label', {}, 'Access key', id),
      h('label', {}, 'Secret', secret),
      problem,
      confirm,
      providerList(providerButton),
      h(
        'small',
        {},
        canSaveLogin()
          ? 'You stay signed in only in this tab. Your secret is not stored.'
          : 'Without HTTPS, a reload signs you out.',
      ),
    ),
  );
  id.focus();
}

/** The form for a key works without waiting for this list. */
function providerList(buttonOf: (name: string) => Child): HTMLElement {
  const place = h('div', { class: 'choices' });
  callSignIn('ListSignInProviders', {}).then(
    ({ providers }) => fill(place, providers.map(buttonOf)),
    (error: unknown) => {
      // An endpoint without TLS offers no single sign-on.
      if (isRefusal(error, 'AccessDenied')) return;
      fill(place, h('small', {}, `Single sign-on is unavailable. ${describeFailure(error)}`));
    },
  );
  return place;
}

/** Resolves when the user has entered with a role. The sessions of the other roles are dropped. */
async function chooseRole({ user, sessions }: ReplyOf<'FinishSignIn'>, enter: Enter): Promise<void> {
  const chosen = sessions.length === 1 ? sessions[0] : await askForRole(user, sessions);
  if (chosen === undefined) {
    showSignIn(enter);
    return;
  }
  await enter({
    keys: {
      accessKeyId: chosen.access_key_id,
      secretAccessKey: chosen.secret_access_key,
      sessionToken: chosen.session_token,
    },
    role: { user, name: chosen.role, expiresMs: Date.parse(chosen.expiration) },
  });
}

/** Undefined if the user cancels. */
function askForRole(user: string, sessions: readonly RoleSession[]): Promise<RoleSession | undefined> {
  return new Promise((resolve) => {
    const choices = sessions.map((session) => button(session.role, () => resolve(session)));
    const heading = h('h1', { tabindex: '-1' }, 'Choose a role');
    showCentered(
      h(
        'form',
        { class: 'card sign-in' },
        heading,
        h('p', {}, `You are signed in as ${nameText(user)}, in account ${sessions[0]?.account ?? ''}.`),
        h('div', { class: 'choices' }, choices),
        button('Cancel', () => resolve(undefined), { class: 'quiet' }),
      ),
    );
    heading.focus();
  });
}
