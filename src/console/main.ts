// The entry point of the console: the sign-in form, the tabs, and routing between them.

import { partsOf, type App } from './app.ts';
import { bucketsView } from './buckets-view.ts';
import { clusterView } from './cluster/cluster-view.ts';
import { ClusterWatch } from './cluster/cluster-watch.ts';
import { fill, button, h } from './dom.ts';
import { keysView } from './keys-view.ts';
import { ObjectsView } from './objects/objects-view.ts';
import { listBuckets } from './s3.ts';
import { isRefusal, Session, describeFailure } from './session.ts';
import { settingsView } from './settings/settings-view.ts';
import { snapshotsView, snapshotView } from './snapshots/snapshots-view.ts';
import { UploadTray } from './objects/upload-tray.ts';

const REGION_FILE = '/-/console/endpoint.json';

function showSignIn(): void {
  document.title = 'Predastore';
  const id = h('input', { name: 'username', autocomplete: 'username', required: true, spellcheck: 'false' });
  const secret = h('input', {
    name: 'password',
    type: 'password',
    autocomplete: 'current-password',
    required: true,
  });
  const problem = h('p', { class: 'problem', role: 'alert', hidden: true });
  const enter = h('button', { class: 'primary' }, 'Sign in');
  const submit = (event: Event): void => {
    event.preventDefault();
    enter.disabled = true;
    signIn(id.value.trim(), secret.value.trim())
      .then(show, (error: unknown) => {
        problem.hidden = false;
        problem.textContent = describeFailure(error);
      })
      .finally(() => (enter.disabled = false));
  };
  const form = h(
    'form',
    { class: 'card sign-in', submit },
    h('h1', {}, 'Predastore'),
    h('label', {}, 'Access key', id),
    h('label', {}, 'Secret', secret),
    problem,
    enter,
    h('small', {}, 'The key is kept only in this tab, until you close or reload it.'),
  );
  fill(document.body, h('main', { class: 'center' }, form));
  id.focus();
}

async function signIn(accessKeyId: string, secretAccessKey: string): Promise<App> {
  const answer = await fetch(REGION_FILE);
  const { region } = (await answer.json()) as { readonly region: string };
  const behindMs = Date.parse(answer.headers.get('date') ?? '') - Date.now();
  const session = new Session({ accessKeyId, secretAccessKey }, region, behindMs || 0);
  // A key that may not list buckets is a good key all the same.
  await listBuckets(session).catch((error: unknown) => {
    if (!isRefusal(error, 'AccessDenied')) throw error;
  });
  return { session, uploads: new UploadTray(session), cluster: await watchOf(session) };
}

/**
 * Of a key that operates the cluster. Nodes that are silent or fenced are a reason to look, not to hide them.
 */
async function watchOf(session: Session): Promise<ClusterWatch | undefined> {
  try {
    await session.admin('AdminStatus', {});
  } catch (error) {
    if (isRefusal(error, 'AccessDenied')) return undefined;
  }
  return new ClusterWatch(session);
}

function show(app: App): void {
  const { session, uploads, cluster } = app;
  const place = h('main', {});
  const tabs = h('nav', { 'aria-label': 'Sections' });
  const names =
    cluster === undefined ? ['buckets', 'snapshots'] : ['cluster', 'buckets', 'snapshots', 'keys'];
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
    fill(place, viewOf(app, partsOf(location.hash)));
    arriveAt(place, isInBucket ? bucket : titled(tab));
  };
  // The tab that is open is a way to look again.
  tabs.addEventListener('click', ({ target }) => {
    if (target instanceof HTMLAnchorElement && target.hash === location.hash) turn();
  });
  const signOut = (): void => {
    removeEventListener('hashchange', turn);
    cluster?.stop();
    uploads.close();
    showSignIn();
  };
  const who = h('span', { class: 'who', title: 'Your access key' }, session.keys.accessKeyId);
  const brand = h('strong', { class: 'brand' }, 'Predastore');
  fill(
    document.body,
    h('header', { class: 'top' }, brand, tabs, who, button('Sign out', signOut, { class: 'quiet' })),
    place,
    uploads.element,
  );
  addEventListener('hashchange', turn);
  cluster?.start();
  turn();
}

function titled(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1);
}

/**
 * As at a new page: the window bears its name, its beginning is seen, and keyboards and screen readers go on
 * from there.
 */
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
]);

function viewOf(app: App, [name = '', ...rest]: readonly string[]): HTMLElement {
  const [first = '', second = ''] = rest;
  const view = TENANT_VIEWS.get(name === '' && app.cluster === undefined ? 'buckets' : name);
  if (view !== undefined) return view(app, first, second);
  if (app.cluster === undefined)
    return h('p', { class: 'empty' }, 'This page requires an operator key and HTTPS.');
  return name === 'keys' ? keysView(app) : clusterView(app, app.cluster);
}

/**
 * A browser shows a file that is dropped outside the drop area, and the page is gone with the key and running
 * uploads.
 */
function keepPage(event: DragEvent): void {
  if (event.dataTransfer?.types.includes('Files') === true) event.preventDefault();
}

addEventListener('dragover', keepPage);
addEventListener('drop', keepPage);
showSignIn();
