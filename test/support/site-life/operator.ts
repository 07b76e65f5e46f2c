// The operator of the site, who runs `predastore check` as the manual's cron job does, and acts only if it keeps
// failing. The operator then reads `status`, and whatever else these two commands name.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { tell } from '../soak/supervised-run.ts';
import type { Machine } from './machine.ts';
import { REMEDIES } from './remedies.ts';
import type { Site } from './site.ts';

const POLL_MS = 10_000;
/** This stands for the ten minutes after which the cron job repeats a failed check. */
const RETRY_MS = 45_000;
const SETTLE_LIMIT_MS = 900_000;
const NAMED_COMMANDS = ['predastore disk list', 'predastore doctor'];

export interface Call {
  readonly during: string;
  readonly alert: string;
  /** Undefined if no message gave a remedy. */
  readonly action: string | undefined;
}

export class Operator {
  /** Each time that the operator was needed. */
  readonly calls: Call[] = [];
  readonly #site: Site;
  #turn = 0;
  #lastLine = '';
  #failingSinceMs: number | undefined;

  constructor(site: Site) {
    this.#site = site;
  }

  /** Looks after the site until no machine asks for anything, and nothing is left to rebuild. */
  async settle(during: string): Promise<void> {
    const endMs = Date.now() + SETTLE_LIMIT_MS;
    for (let passed = 0; passed < this.#site.machines.length;) {
      assert(Date.now() < endMs, `the site has not recovered: ${this.#lastLine}`);
      passed = (await this.look(during)) ? passed + 1 : 0;
      if (passed === 0) await sleep(POLL_MS);
    }
  }

  /** Runs the check on the next machine, or again where it has failed. Returns whether the site is healthy. */
  async look(during: string): Promise<boolean> {
    const { machines } = this.#site;
    const machine = machines[this.#turn % machines.length];
    const { code, stdout, stderr } = await machine.try('predastore check');
    const line = `${stdout}${stderr}`.trim();
    if (line !== this.#lastLine) tell(`  machine ${machine.plan.number}: ${line}`);
    this.#lastLine = line;
    if (code === 0) {
      this.#turn += 1;
      this.#failingSinceMs = undefined;
      return line.includes('Healthy');
    }
    this.#failingSinceMs ??= Date.now();
    if (Date.now() - this.#failingSinceMs < RETRY_MS) return false;
    const action = await this.#act(machine, line);
    tell(`  OPERATOR: ${action ?? 'found no remedy'}`);
    this.calls.push({ during, alert: line, action });
    // A remedy may need a minute, for example until a node has renewed its certificate.
    this.#failingSinceMs = Date.now() + RETRY_MS;
    return false;
  }

  async #act(alerting: Machine, alert: string): Promise<string | undefined> {
    const texts = [alert];
    const remedy = async (command: string, machine = alerting) => {
      const { stdout, stderr } = await machine.try(command);
      texts.push(`machine ${machine.plan.number}$ ${command}\n${stdout}${stderr}`);
      for (const { asks, follow } of REMEDIES) {
        const match = asks.exec(texts.at(-1));
        const action = match === null ? undefined : await follow(this.#site, match, machine);
        if (action !== undefined) return `${action}, as "${command}" asked`;
      }
      return undefined;
    };
    let action = (await remedy('predastore check --json')) ?? (await remedy('predastore status'));
    for (const command of NAMED_COMMANDS.filter((one) => texts.some((text) => text.includes(one))))
      for (const machine of this.#site.machines) action ??= await remedy(command, machine);
    if (action === undefined) tell(texts.join('\n'));
    return action;
  }
}
