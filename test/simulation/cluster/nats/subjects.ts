// Matches NATS subjects against filters with the wildcards `*` and `>`.

export function isPattern(filter: string): boolean {
  return filter.endsWith('>') || filter.includes('*');
}

export function matches(filter: string, subject: string): boolean {
  if (!isPattern(filter)) return filter === subject;
  const wanted = filter.split('.');
  const tokens = subject.split('.');
  for (const [index, token] of wanted.entries()) {
    if (token === '>') return tokens.length > index;
    if (tokens[index] === undefined || (token !== '*' && token !== tokens[index])) return false;
  }
  return tokens.length === wanted.length;
}

/** Finds the values whose filters match a subject, without looking at the others. */
export class SubjectTree<T> {
  readonly #values = new Set<T>();
  readonly #children = new Map<string, SubjectTree<T>>();

  add(filter: readonly string[], value: T, depth = 0): void {
    const token = filter[depth];
    if (token === undefined) return void this.#values.add(value);
    const child = this.#children.get(token) ?? new SubjectTree<T>();
    this.#children.set(token, child);
    child.add(filter, value, depth + 1);
  }

  delete(filter: readonly string[], value: T, depth = 0): void {
    const token = filter[depth];
    if (token === undefined) return void this.#values.delete(value);
    const child = this.#children.get(token);
    if (child === undefined) return;
    child.delete(filter, value, depth + 1);
    if (child.#values.size + child.#children.size === 0) this.#children.delete(token);
  }

  find(subject: readonly string[], found: T[] = [], depth = 0): T[] {
    const token = subject[depth];
    if (token === undefined) {
      found.push(...this.#values);
      return found;
    }
    this.#children.get('>')?.find(subject, found, subject.length);
    this.#children.get('*')?.find(subject, found, depth + 1);
    if (token !== '*' && token !== '>') this.#children.get(token)?.find(subject, found, depth + 1);
    return found;
  }
}
