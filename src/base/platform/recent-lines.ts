// Keeps the latest lines of a log in memory, up to a fixed number of characters.

const CHARACTERS_MAX = 200_000;

export class RecentLines {
  readonly #lines: string[] = [];
  #characters = 0;

  /** `line` includes its line break. */
  add(line: string): void {
    this.#lines.push(line);
    this.#characters += line.length;
    while (this.#characters > CHARACTERS_MAX) this.#characters -= this.#lines.shift()?.length ?? 0;
  }

  get text(): string {
    return this.#lines.join('');
  }
}
