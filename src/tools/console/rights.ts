// Offers a control only after the store has confirmed that it does not deny the action behind it.

import { attempt } from './dialog.ts';
import { h, type Child } from './dom.ts';
import { Refusal, type S3Caller } from './session.ts';
import { elements, parseXml } from './xml.ts';

/** Without a bucket, the question is about any bucket. */
interface Scope {
  readonly bucket?: string;
  readonly prefix?: string;
}

/** If the store gives no answer, everything is offered. It still checks each request. */
export async function deniedActions(
  session: S3Caller,
  scope: Scope,
  actions: readonly string[],
): Promise<readonly string[]> {
  const query = { 'denied-actions': '', actions: actions.join(','), ...scope };
  try {
    const { text } = await session.s3({ method: 'GET', query });
    return elements(parseXml(text), 'Denied/Action').map((action) => action.text);
  } catch (error) {
    if (error instanceof Refusal) return [];
    throw error;
  }
}

/** Asks for all the controls of a view in one request. */
export class Rights {
  readonly #session: S3Caller;
  readonly #scope: Scope;
  #batch: { readonly actions: Set<string>; readonly denied: Promise<readonly string[]> } | undefined;

  constructor(session: S3Caller, scope: Scope = {}) {
    this.#session = session;
    this.#scope = scope;
  }

  /** Returns the control, which appears or is removed when the store has answered. */
  offer<Control extends HTMLElement>(control: Control, ...actions: readonly string[]): Control {
    control.classList.add('withheld');
    attempt(async () => {
      if (await this.#allows(actions)) control.classList.remove('withheld');
      else control.remove();
    });
    return control;
  }

  /** Shows a form without its buttons, unless the key may save it. */
  editable(content: Child, action: string): HTMLElement {
    const group = h('fieldset', { class: 'controls editable', disabled: true }, content);
    attempt(async () => {
      group.disabled = !(await this.#allows([action]));
    });
    return group;
  }

  async #allows(actions: readonly string[]): Promise<boolean> {
    const asked = new Set<string>();
    const batch = (this.#batch ??= {
      actions: asked,
      denied: Promise.resolve().then(() => this.#ask(asked)),
    });
    for (const action of actions) batch.actions.add(action);
    return !(await batch.denied).some((action) => actions.includes(action));
  }

  #ask(actions: ReadonlySet<string>): Promise<readonly string[]> {
    this.#batch = undefined;
    return deniedActions(this.#session, this.#scope, [...actions]);
  }
}
