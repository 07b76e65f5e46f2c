// Runs the workload in a process on the clients' machine, and controls it from outside.

import type { OsProcess } from './os/os-process.ts';
import { SECOND_CLASS } from './shapes.ts';
import type { Site } from './site.ts';
import { Violation } from './violation.ts';
import { loadExamples } from './workload/load-examples.ts';
import type { Workload } from './workload/workload.ts';

const VIOLATIONS_SHOWN = 3;
const EXAMPLES = loadExamples();

export class Clients {
  readonly #site: Site;
  readonly #onSelfCopy: (requestId: string) => void;
  #process: OsProcess | undefined;
  #workload: Workload | undefined;

  constructor(site: Site, onSelfCopy: (requestId: string) => void) {
    this.#onSelfCopy = onSelfCopy;
    this.#site = site;
  }

  get counts(): Workload['counts'] | undefined {
    return this.#workload?.counts;
  }

  async connect(seed: string): Promise<void> {
    const site = this.#site;
    const { process, programs } = site.startOutside('clients');
    // The clients need the changed limits of the nodes.
    Object.assign(process.env, site.console!.node!.env);
    const options = {
      ...{ seed, natsUrls: site.natsUrls, clusterKey: site.clusterKey, ca: 'not verified' },
      ...{ classes: [SECOND_CLASS], examples: EXAMPLES, onSelfCopy: this.#onSelfCopy },
      note: (text: string) => process.write(text, 'stdout'),
    };
    this.#process = process;
    this.#workload = await process.call(async () => (await programs().workload()).startWorkload(options));
  }

  /** Calls the workload in its process. */
  do<T>(work: (workload: Workload) => Promise<T> | T): Promise<T> {
    return this.#site.within(
      'the clients get their answers',
      this.#process!.call(() => work(this.#workload!)),
    );
  }

  /** Resolves when the operations that have begun have ended. It has no time limit, and never rejects. */
  untilBegunHaveEnded(): Promise<void> {
    return this.#process!.call(() => this.#workload!.untilBegunHaveEnded());
  }

  /** Lets the observer check its invariants, and add to its notes. */
  async observe(): Promise<void> {
    const addresses = this.#site.hosts.filter(({ isReady }) => isReady).map(({ machine }) => machine.address);
    await this.do(({ observer }) => observer.act(addresses));
  }

  /** Throws if the history so far breaks a promise. */
  async check(): Promise<void> {
    const violations = await this.do((workload) => workload.check());
    if (violations.length > 0) throw new Violation(violations.slice(0, VIOLATIONS_SHOWN).join('\n'));
  }
}
