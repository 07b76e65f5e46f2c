// Shows why a form was refused, beside the field that has to change.
//
// A check in the browser names its field with `FieldProblem`. For the refusals of the store, a control lists
// in `data-errors` the error codes and the members of the request that are about it.

import { h } from './dom.ts';
import { describeFailure, Refusal } from './session.ts';

export class FieldProblem extends Error {
  override readonly name = 'FieldProblem';
  readonly control: HTMLElement;

  constructor(control: HTMLElement, message: string) {
    super(message);
    this.control = control;
  }
}

/** How the store refuses a member, such as `buckets[2] must NOT have more than 255 characters`. */
const INVALID_MEMBER = /^([\w.]+)(?:\[\d+\][\w.]*)? must (.*)$/;

export class ProblemLine {
  /** Holds the problems that are about no single field. */
  readonly element = h('div', { class: 'problem-place' });
  readonly #line = h('p', { class: 'problem', role: 'alert' });
  #blamed: HTMLElement | undefined;

  /** Also shows what the browser's own validation of the form finds. */
  watch(form: HTMLFormElement): void {
    const onInvalid = (event: Event): void => {
      event.preventDefault();
      const control = event.target as HTMLInputElement;
      // The browser reports every invalid control, and the user starts with the first.
      if (control !== form.querySelector(':is(input, select, textarea):invalid')) return;
      this.show(
        new FieldProblem(
          control,
          control.validity.patternMismatch ? ruleOf(control) : control.validationMessage,
        ),
      );
    };
    form.addEventListener('invalid', onInvalid, true);
  }

  clear(): void {
    this.#line.remove();
    this.#blamed?.removeAttribute('aria-invalid');
  }

  show(error: unknown): void {
    this.clear();
    const problem = error instanceof Refusal ? this.#located(error) : error;
    this.#line.textContent = describeFailure(problem);
    if (!(problem instanceof FieldProblem)) {
      this.element.append(this.#line);
      return;
    }
    const { control } = problem;
    this.#blamed = control;
    control.setAttribute('aria-invalid', 'true');
    (control.closest('.period, .mapping') ?? control.closest('label') ?? control).after(this.#line);
    control.closest('details')?.setAttribute('open', '');
    control.focus();
  }

  #located(refusal: Refusal): Error {
    const [, member, demand = ''] =
      INVALID_MEMBER.exec(refusal.code === 'ValidationError' ? refusal.message : '') ?? [];
    const selector = `[data-errors~="${CSS.escape(member ?? refusal.code)}"]:enabled`;
    const control = this.element.closest('form')?.querySelector<HTMLElement>(selector);
    if (control === null || control === undefined) return refusal;
    if (member === undefined) return new FieldProblem(control, describeFailure(refusal));
    const [, most, unit] = /more than (\d+) (\w+)/.exec(demand) ?? [];
    return new FieldProblem(
      control,
      most === undefined ? ruleOf(control) : `Enter at most ${most} ${unit ?? ''}.`,
    );
  }
}

function ruleOf(control: HTMLElement): string {
  const hint = control.closest('label')?.querySelector('small')?.textContent ?? '';
  return hint === '' ? 'This value is not valid.' : `This value is not valid. Expected: ${hint}`;
}
