// Limits what an export of identities expands to. Compression, groups and service accounts each multiply what
// a small archive costs, so every limit is for the archive as a whole.

import { Effort } from './resource-patterns.ts';
import { ArchiveProblem } from './zip-archive.ts';

/** Of the archive, of its files together, and of the policies of all identities. */
export const ARCHIVE_BYTES_MAX = 32 * 1024 * 1024;
const VALUES_MAX = 400_000;
const DIFFERENCES_MAX = 100_000;
/** Enough for a few identities that are too complex, which are only listed. */
const SHARED_STEPS_MAX = 1_600_000;
/** Ordinary policies need fewer. */
const FREE_STEPS = 20_000;
/** Each action and resource is compared for every action of S3. Those beyond this number count as steps. */
const FREE_PATTERNS = 250;
const STEPS_PER_PATTERN = 150;
/** Conditions are compiled for each identity. Each further character counts as a step. */
const FREE_CONDITION_CHARACTERS = 8_192;

/** The archive may be intact, so another export would not help. */
export class ArchiveTooLarge extends ArchiveProblem {}

export class Allowance {
  readonly #problem: string;
  #left: number;

  constructor(max: number, problem: string) {
    this.#left = max;
    this.#problem = problem;
  }

  /** Throws ArchiveTooLarge. */
  spend(amount: number): void {
    this.#left -= amount;
    if (this.#left < 0) throw new ArchiveTooLarge(this.#problem);
  }
}

/** Returns a function that counts a JSON file before it is parsed, and throws ArchiveTooLarge. */
export function fileCounter(): (file: Buffer) => void {
  const bytes = new Allowance(ARCHIVE_BYTES_MAX, `its files have more than ${ARCHIVE_BYTES_MAX} bytes`);
  const values = new Allowance(VALUES_MAX, `its files have more than ${VALUES_MAX} values`);
  return (file) => {
    bytes.spend(file.length);
    // One of these precedes each value. Commas in strings count too, because they separate names of policies.
    for (const sign of Buffer.from(',[{'))
      for (let at = file.indexOf(sign); at >= 0; at = file.indexOf(sign, at + 1)) values.spend(1);
  };
}

export function planAllowances(): Readonly<Record<'bytes' | 'differences' | 'steps', Allowance>> {
  return {
    bytes: new Allowance(
      ARCHIVE_BYTES_MAX,
      `the groups and policies of its identities expand to more than ${ARCHIVE_BYTES_MAX} bytes`,
    ),
    differences: new Allowance(DIFFERENCES_MAX, `it would list more than ${DIFFERENCES_MAX} differences`),
    steps: new Allowance(SHARED_STEPS_MAX, 'its policies are too complex to translate'),
  };
}

/** The steps that count for the archive, for an identity with policies of this size. */
export function stepsFor(patterns: number, conditionCharacters: number): number {
  return (
    Math.max(0, patterns - FREE_PATTERNS) * STEPS_PER_PATTERN +
    Math.max(0, conditionCharacters - FREE_CONDITION_CHARACTERS)
  );
}

/** The work for one identity. What exceeds that for ordinary policies also counts for the archive. */
export class SharedEffort extends Effort {
  readonly #shared: Allowance;
  #free = FREE_STEPS;

  constructor(shared: Allowance) {
    super();
    this.#shared = shared;
  }

  override spend(steps: number): void {
    super.spend(steps);
    this.#free -= steps;
    if (this.#free < 0) this.#shared.spend(steps);
  }
}
