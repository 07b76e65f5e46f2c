// Counts how requests ended.

export class Tally {
  readonly #counts = new Map<string, number>();

  add(outcome: string): void {
    this.#counts.set(outcome, this.count(outcome) + 1);
  }

  count(outcome: string): number {
    return this.#counts.get(outcome) ?? 0;
  }

  /** The outcomes that occurred and are not among `expected`. */
  except(...expected: readonly string[]): string[] {
    return [...this.#counts.keys()].filter((outcome) => !expected.includes(outcome));
  }

  toString(): string {
    return Array.from(this.#counts, ([outcome, count]) => `${count} × ${outcome}`).join(', ');
  }
}
