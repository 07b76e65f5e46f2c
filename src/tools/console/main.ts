// The entry point of the console: the start and end of a session, the tabs, and routing between them.

import { partsOf, type App } from './app.ts';
import { bucketsView } from './buckets-view.ts';
import { clusterView } from './cluster/cluster-view.ts';
import { ClusterWatch } from './cluster/cluster-watch.ts';
import { tasksView } from './cluster/tasks-view.ts';
import { ignoreSecondClick, note, showPage } from './dialog.ts';
import { fill, button, h } from './dom.ts';
import { clockText, nameText } from './format.ts';
import { accountsView } from './identities/accounts-view.ts';
import { keysView } from './identities/keys-view.ts';
import { ownKeysView } from './identities/own-keys-view.ts';
import { providersView } from './identities/providers-view.ts';
import { rolesView } from './identities/roles-view.ts';
import { kmsView } from './kms-view.ts';
import { ObjectsView } from './objects/objects-view.ts';
import { deniedActions } from './rights.ts';
import { listBuckets } from './s3.ts';
import { describeFailure, isRefusal, Refusal, Session, type Endpoint, type Login } from './session.ts';
import { settingsView } from './settings/settings-view.ts';
import { saveLogin, watchLogin } from './sign-in/saved-login.ts';
import { showSignIn, startSignIn } from './sign-in/sign-in-view.ts';
import { snapshotsView, snapshotView } from './snapshots/snapshots-view.ts';
import { UploadTray } from './objects/upload-tray.ts';
import { webhooksView } from './webhooks/webhooks-view.ts';

const ENDPOINT_FILE = '/-/console/endpoint.json';
/** A single timer would be late after the computer has slept. */
const EXPIRY_CHECK_MS = 1000;
const EXPIRED = 'Your session has expired. Sign in again.';
const TENANT_TABS = ['buckets', 'snapshots', 'keys'];
const TAB_ACTIONS: Readonly<Record<string, string>> = {
  snapshots: 's3:ListSnapshots',
  keys: 'iam:ListAccessKeys',
};
const OPERATOR_TABS = [
  'cluster',
  ...TENANT_TABS,
  'accounts',
  'roles',
  'providers',
  'webhooks',
  'kms',
  'tasks',
];

async function signIn(login: Login): Promise<void> {
  const answer = await fetch(ENDPOINT_FILE);
  if (!answer.ok) throw new Error(`The server returned status ${answer.status}.`);
  const endpoint = (await answer.json()) as Endpoint;
  const behindMs = Date.parse(answer.headers.get('date') ?? '') - Date.now();
  const session = new Session(login, endpoint, behindMs || 0);
  if (session.nowMs >= session.endsMs) throw new Refusal('ExpiredToken', 400, EXPIRED);
  // A key that may not list buckets is still valid.
  await listBuckets(session).catch((error: unknown) => {
    if (!isRefusal(error, 'AccessDenied')) throw error;
  });
  const cluster = await watchOf(session);
  const tabs = cluster === undefined ? await tenantTabs(session) : OPERATOR_TABS;
  const isSaved = login.endsMs !== undefined;
  const problem = isSaved ? undefined : await saveLogin(session).then(() => undefined, describeFailure);
  show({ session, uploads: new UploadTray(session), cluster, browsing: { showsDeleted: false } }, tabs);
  if (problem !== undefined)
    note(`A reload will sign you out, because the browser stores no data for this page. ${problem}`, 'bad');
}

/** Returns a watch if the key is an operator's. Silent or fenced nodes do not hide the Cluster tab. */
async function watchOf(session: Session): Promise<ClusterWatch | undefined> {
  try {
    await session.admin('AdminStatus', {});
  } catch (error) {
    if (isRefusal(error, 'AccessDenied')) return undefined;
  }
  return new ClusterWatch(session);
}

async function tenantTabs(session: Session): Promise<readonly string[]> {
  const denied = await deniedActions(session, {}, Object.values(TAB_ACTIONS));
  return TENANT_TABS.filter((name) => !denied.includes(TAB_ACTIONS[name] ?? ''));
}

function show(app: App, names: readonly string[]): void {
  const { session, uploads, cluster } = app;
  const place = h('main', {});
  const tabs = h('nav', { 'aria-label': 'Sections' });
  const links = names.map((name) => h('a', { href: `#${name}` }, titled(name)));
  fill(tabs, links);
  const turn = (): void => {
    const [name = '', bucket = ''] = partsOf(location.hash);
    const isInBucket = ['bucket', 'settings'].includes(name);
    const tab = isInBucket ? 'buckets' : name.replace(/^snapshot$/, 'snapshots') || (names[0] ?? '');
    for (const link of links) {
      if (link.hash === `#${tab}`) link.setAttribute('aria-current', 'page');
      else link.removeAttribute('aria-current');
    }
    if (cluster !== undefined) cluster.onChange = () => undefined;
    uploads.dismissIfComplete();
    fill(place, viewOf(app, partsOf(location.hash)));
    arriveAt(place, isInBucket ? bucket : titled(tab));
  };
  // A click on the open tab reloads it.
  tabs.addEventListener('click', ({ target }) => {
    if (target instanceof HTMLAnchorElement && target.hash === location.hash) turn();
  });
  const signOut = (notice?: string): void => {
    clearInterval(expiryCheck);
    stopWatching();
    session.onEnded = () => undefined;
    removeEventListener('hashchange', turn);
    cluster?.stop();
    uploads.close();
    showSignIn(signIn, notice);
  };
  const expiryCheck = setInterval(() => {
    if (session.nowMs >= session.endsMs) signOut(EXPIRED);
  }, EXPIRY_CHECK_MS);
  const stopWatching = watchLogin(() => signOut('You have signed out in another tab.'));
  session.onEnded = () => signOut('Your session has expired or was revoked. Sign in again.');
  const leave = button('Sign out', () => signOut(), { class: 'quiet' });
  const brand = h('strong', { class: 'brand' }, 'Predastore');
  showPage(h('header', { class: 'top' }, brand, tabs, identityOf(session), leave), place, uploads.element);
  addEventListener('hashchange', turn);
  cluster?.start();
  turn();
}

function identityOf({ keys, role }: Session): HTMLElement {
  if (role === undefined) return h('span', { class: 'who', title: 'Your access key' }, keys.accessKeyId);
  const text = `${nameText(role.user)} as ${role.name}, until ${clockText(role.expiresMs)}`;
  return h('span', { class: 'who', title: text }, text);
}

function titled(name: string): string {
  return name === 'kms' ? 'KMS' : name.charAt(0).toUpperCase() + name.slice(1);
}

/** Behaves like a page load: sets the window title, scrolls to the top and moves the focus there. */
function arriveAt(place: HTMLElement, title: string): void {
  document.title = `${title} – Predastore`;
  scrollTo(0, 0);
  const heading = place.querySelector('h1');
  heading?.setAttribute('tabindex', '-1');
  heading?.focus();
}

/** The views that every key may open, by the first part of their address. */
const TENANT_VIEWS = new Map<string, (app: App, first: string, second: string) => HTMLElement>([
  ['buckets', (app, account) => bucketsView(app, account || undefined)],
  ['bucket', (app, bucket, prefix) => new ObjectsView(app, bucket, prefix).element],
  ['settings', settingsView],
  ['snapshots', (app, bucket) => snapshotsView(app, bucket || undefined)],
  ['snapshot', snapshotView],
  ['keys', (app) => (app.cluster === undefined ? ownKeysView(app) : keysView(app))],
]);

const OPERATOR_VIEWS = new Map([
  ['accounts', accountsView],
  ['roles', rolesView],
  ['providers', providersView],
  ['webhooks', webhooksView],
  ['kms', kmsView],
]);

function viewOf(app: App, [name = '', ...rest]: readonly string[]): HTMLElement {
  const [first = '', second = ''] = rest;
  const view = TENANT_VIEWS.get(name === '' && app.cluster === undefined ? 'buckets' : name);
  if (view !== undefined) return view(app, first, second);
  if (app.cluster === undefined)
    return h('p', { class: 'empty' }, 'This page requires an operator key and HTTPS.');
  if (name === 'tasks') return tasksView(app.cluster);
  return OPERATOR_VIEWS.get(name)?.(app) ?? clusterView(app.cluster);
}

/**
 * A browser opens a file that is dropped outside the drop area, which would end running uploads.
 */
function keepPage(event: DragEvent): void {
  if (event.dataTransfer?.types.includes('Files') === true) event.preventDefault();
}

addEventListener('click', ignoreSecondClick, true);
addEventListener('dragover', keepPage);
addEventListener('drop', keepPage);
startSignIn(signIn);
