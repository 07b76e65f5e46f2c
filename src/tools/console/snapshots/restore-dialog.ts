// The dialog that restores a bucket or a prefix, after a dry run, a confirmation and an undo snapshot.
//
// Invariants:
//   1. Only the prefix of the dry run on the screen can be restored.
//   2. A restore changes only the keys that the user has confirmed. The store keeps what is written after the
//      undo snapshot, so a second dry run against that snapshot shows the final plan.
//   3. Closing the dialog stops the work after the current page.

import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { App } from '../app.ts';
import { ask, note, openDialog, type Dialog } from '../dialog.ts';
import { button, fill, h } from '../dom.ts';
import { bytesText, countText, nameText } from '../format.ts';
import { describeFailure, Refusal } from '../session.ts';
import { keyRow } from './diff-dialog.ts';
import { holdWarning } from './hold-warning.ts';
import { callSnapshots, pagesOf } from './snapshot-api.ts';
import { prefixField } from './snapshot-fields.ts';

/** For each kind of outcome. The counts cover all keys. */
const KEYS_SHOWN_MAX = 200;

interface Totals {
  restored: number;
  removed: number;
  failed: number;
  /** Objects whose lock, or whose ACL, stays different from the snapshot. */
  locks: number;
  acls: number;
  /** Digests of the keys that are put back, and of those that are deleted. */
  readonly digests: readonly [ReturnType<typeof sha256.create>, ReturnType<typeof sha256.create>];
}

function noTotals(): Totals {
  return {
    restored: 0,
    removed: 0,
    failed: 0,
    locks: 0,
    acls: 0,
    digests: [sha256.create(), sha256.create()],
  };
}

export function openRestore(app: App, snapshot: number, bucket: string): void {
  new RestoreDialog(app, snapshot, bucket).focus();
}

class RestoreDialog {
  readonly #app: App;
  readonly #bucket: string;
  readonly #snapshot: string;
  readonly #dialog: Dialog;
  readonly #prefix = prefixField();
  readonly #controls: HTMLFieldSetElement;
  readonly #restore = button('Restore', () => this.#run(() => this.#confirmAndRestore()), {
    class: 'harmful',
    hidden: true,
  });
  readonly #state = h('p', { role: 'status' }, 'Start with a dry run. It changes nothing.');
  readonly #undo = h('p', { hidden: true });
  readonly #hold = h('p', { role: 'status', hidden: true });
  readonly #problem = h('p', { class: 'problem', role: 'alert', hidden: true });
  readonly #errors = h('tbody');
  readonly #changes = h('tbody');
  #totals = noTotals();

  constructor(app: App, snapshot: number, bucket: string) {
    this.#app = app;
    this.#bucket = bucket;
    this.#snapshot = String(snapshot);
    const buttons = h('footer', {}, this.#restore, h('button', { class: 'primary' }, 'Dry run'));
    this.#controls = h('fieldset', { class: 'controls' }, this.#prefix.content, buttons);
    const submit = (event: Event): void => {
      event.preventDefault();
      this.#run(() => this.#dryRun());
    };
    const input = (): void => void (this.#restore.hidden = true);
    this.#dialog = openDialog(`Restore ${bucket} from snapshot ${snapshot}`, [
      h('form', { submit, input }, this.#controls),
      this.#state,
      this.#undo,
      this.#hold,
      this.#problem,
      h('table', { class: 'changes' }, this.#errors, this.#changes),
    ]);
  }

  focus(): void {
    this.#controls.querySelector('input')?.focus();
  }

  #run(work: () => Promise<void>): void {
    this.#problem.hidden = true;
    this.#controls.disabled = true;
    work()
      .catch((error: unknown) => {
        if (!this.#dialog.element.open) note(describeFailure(error), 'bad');
        // Only the command line can override such a refusal, and its message says how.
        const isOverridable = error instanceof Refusal && error.code === 'InvalidRequest';
        this.#problem.textContent = isOverridable ? error.message : describeFailure(error);
        this.#problem.hidden = false;
      })
      .finally(() => (this.#controls.disabled = false));
  }

  async #dryRun(): Promise<void> {
    this.#restore.hidden = true;
    if (!(await this.#walk({ DryRun: true }, 'Checking'))) return;
    const { restored, removed, failed } = this.#totals;
    this.#restore.hidden = restored + removed === 0;
    this.#state.textContent =
      restored + removed + failed === 0
        ? `No object would change.${this.#limits()}`
        : `A restore would end with ${this.#counts()}.${this.#limits()}`;
  }

  #confirm(title: string, undo: string): Promise<boolean> {
    const { restored, removed } = this.#totals;
    const place = nameText(`${this.#bucket}/${this.#prefix.value()}`);
    const text = `In ${place}, ${countText(restored, 'object')} will be put back and ${removed.toLocaleString()} deleted. ${undo}`;
    return ask({ title, text, action: 'Restore', isHarmful: true });
  }

  get #plan(): string {
    return this.#totals.digests.map((digest) => bytesToHex(digest.clone().digest())).join();
  }

  async #confirmAndRestore(): Promise<void> {
    if (!(await this.#confirm('Restore?', 'A new snapshot is taken first, so you can undo this.'))) return;
    const confirmed = this.#plan;
    const Name = `undo-${this.#app.session.nowMs.toString(36)}`;
    const undo = await callSnapshots(this.#app, 'CreateSnapshot', { Buckets: [this.#bucket], Name });
    this.#restore.hidden = true;
    this.#undo.textContent = `Snapshot ${undo.Number} has the bucket as it was before. It stays until you delete it.`;
    this.#undo.hidden = false;
    const pinned = { UndoSnapshot: String(undo.Number) };
    const isAgreed =
      (await this.#walk({ DryRun: true, ...pinned }, 'Checking again')) &&
      (this.#plan === confirmed ||
        (await this.#confirm('The bucket has changed since the dry run', 'Later changes are kept.')));
    if (!isAgreed) {
      this.#state.textContent = `Nothing was restored. A restore would end with ${this.#counts()}.`;
      return;
    }
    this.#undo.textContent = `To undo this, restore snapshot ${undo.Number}. It stays until you delete it.`;
    if (await this.#walk(pinned, 'Restoring; keep this dialog open'))
      this.#state.textContent = `${this.#totals.failed === 0 ? 'Done' : 'Incomplete'}: ${this.#counts()}.${this.#limits()}`;
    else
      note(`The restore was stopped. Run it again to continue, or restore snapshot ${undo.Number}.`, 'bad');
  }

  /** Returns false if the dialog was closed before the last page. */
  async #walk(mode: { DryRun?: true; UndoSnapshot?: string }, activity: string): Promise<boolean> {
    const request = { Bucket: this.#bucket, Snapshot: this.#snapshot, Prefix: this.#prefix.value(), ...mode };
    this.#totals = noTotals();
    fill(this.#errors);
    fill(this.#changes);
    this.#state.textContent = `${activity} …`;
    const pages = pagesOf((token) =>
      callSnapshots(this.#app, 'RestoreSnapshot', { ...request, ContinuationToken: token }),
    );
    try {
      for await (const page of pages) {
        this.#add(page);
        this.#state.textContent = `${activity}: ${this.#counts()} …`;
        if (!this.#dialog.element.open && page.ContinuationToken !== undefined) return false;
      }
    } catch (error) {
      this.#state.textContent = `Stopped early: ${this.#counts()}. Start a dry run to continue.`;
      throw error;
    }
    return true;
  }

  #add({ Restored, Removed, Errors, Hold, ...page }: ReplyOf<'RestoreSnapshot'>): void {
    this.#hold.textContent = holdWarning(Hold);
    this.#hold.hidden = this.#hold.textContent === '';
    const totals = this.#totals;
    const shown = <Item>(items: readonly Item[], earlier: number): readonly Item[] =>
      items.slice(0, Math.max(0, KEYS_SHOWN_MAX - earlier));
    for (const { Key, Message } of shown(Errors, totals.failed))
      this.#errors.append(keyRow('Failed', 'bad', [nameText(Key), h('small', {}, Message)]));
    for (const { Key, Size } of shown(Restored, totals.restored))
      this.#changes.append(keyRow('Put back', 'good', nameText(Key), bytesText(Size)));
    for (const { Key } of shown(Removed, totals.removed))
      this.#changes.append(keyRow('Delete', 'careful', nameText(Key)));
    const [ofRestored, ofRemoved] = totals.digests;
    for (const { Key } of Restored) ofRestored.update(utf8ToBytes(JSON.stringify(Key)));
    for (const { Key } of Removed) ofRemoved.update(utf8ToBytes(JSON.stringify(Key)));
    totals.restored += Restored.length;
    totals.removed += Removed.length;
    totals.failed += Errors.length;
    totals.locks += page.LocksNotRestored ?? 0;
    totals.acls += page.AclsNotRestored ?? 0;
  }

  #limits(): string {
    const { locks, acls } = this.#totals;
    const ofLocks = ` A restore changes no locks: the retention or legal hold of ${countText(locks, 'object')} differs from the snapshot.`;
    const ofAcls = ` The bucket does not permit the ACL that ${countText(acls, 'object')} had in the snapshot.`;
    return (locks === 0 ? '' : ofLocks) + (acls === 0 ? '' : ofAcls);
  }

  #counts(): string {
    const { restored, removed, failed } = this.#totals;
    const counts = `${countText(restored, 'object')} put back, ${removed.toLocaleString()} deleted, ${failed.toLocaleString()} failed`;
    const isCut = Math.max(restored, removed, failed) > KEYS_SHOWN_MAX;
    return isCut ? `${counts} (the first ${KEYS_SHOWN_MAX} of each are listed)` : counts;
  }
}
