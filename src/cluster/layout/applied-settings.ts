// Holds the settings with which this node runs: those of its file, with those of the cluster record over
// them. A later change of the record takes effect at once if it concerns a live setting, and otherwise waits
// for a restart.

import type { StoredSettings } from '../../contracts/cluster-record.ts';
import type { Config, NodeConfig } from '../../contracts/config/config.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import {
  effectiveText,
  LIVE_KEYS,
  nameInFile,
  sharedKeysOf,
  valueAt,
  valueText,
} from '../../contracts/config/setting-keys.ts';
import { withStoredSettings, type Outcome } from '../../contracts/config/stored-settings.ts';
import { fields, oneOf, text, type TypeOf } from '../../contracts/stored-fields.ts';
import { EditedFile, NEEDS_RESTART } from './edited-file.ts';

export const settingStateFields = fields(
  { key: text, value: text, source: oneOf('default', 'file', 'cluster') },
  {
    /** The value after the next restart, if that is another one. */
    next: text,
  },
);

type SettingState = TypeOf<typeof settingStateFields>;

/** These tables cannot prevent a start, and without them the node could delete what the operator keeps. */
const NEVER_IGNORED = /^(lifecycle|metadata_copies|orphans|reclaim)\./;

const IGNORING =
  'The node ignores the settings of the cluster, except those for deletions. Remove --ignore-cluster-settings or PREDASTORE_IGNORE_CLUSTER_SETTINGS, and restart it.';

export class AppliedSettings {
  readonly #file: Config;
  readonly #node: NodeConfig;
  readonly #ignoresCluster: boolean;
  readonly #edits: EditedFile;
  /** The stored settings of the start that are not live. */
  readonly #fixed: StoredSettings;
  #stored: StoredSettings | undefined;
  #running: Outcome;
  /** What a restart would result in. */
  #wanted: Outcome;
  #pending: readonly string[] = [];

  constructor(
    {
      config,
      node,
      ignoresClusterSettings,
    }: Pick<NodeSettings, 'config' | 'node' | 'ignoresClusterSettings'>,
    stored: StoredSettings | undefined,
  ) {
    this.#file = config;
    this.#node = node;
    this.#ignoresCluster = ignoresClusterSettings === true;
    this.#edits = new EditedFile(config);
    this.#stored = stored;
    this.#running = this.#wanted = this.#outcomeOf(stored);
    this.#fixed = only(this.#running.applied, (key) => !LIVE_KEYS.includes(key));
  }

  /** The file with the settings in force. Its nodes and erasure code are still those of the file. */
  get config(): Config {
    return this.#running.config;
  }

  /** The keys whose value changes at the next restart. */
  get pending(): readonly string[] {
    return this.#pending;
  }

  /** Follows a new cluster record. */
  take(stored: StoredSettings | undefined): void {
    if (JSON.stringify(stored) === JSON.stringify(this.#stored)) return;
    this.#stored = stored;
    this.#wanted = this.#outcomeOf(stored);
    const live = only(this.#wanted.applied, (key) => LIVE_KEYS.includes(key));
    this.#running = withStoredSettings(this.#file, this.#node, { ...this.#fixed, ...live });
    this.#pending = this.states().flatMap(({ key, next }) => (next === undefined ? [] : key));
  }

  #outcomeOf(stored: StoredSettings = {}): Outcome {
    const used = this.#ignoresCluster ? only(stored, (key) => NEVER_IGNORED.test(key)) : stored;
    return withStoredSettings(this.#file, this.#node, used);
  }

  /** What this node would refuse if the cluster stored `settings`, apart from what it refuses already. */
  objectionsTo(settings: StoredSettings): readonly string[] {
    const [now, then] = [this.#stored, settings].map(
      (stored) => withStoredSettings(this.#file, this.#node, stored).refused,
    );
    const isNew = (key: string): boolean =>
      now?.has(key) !== true || JSON.stringify(settings[key]) !== JSON.stringify(this.#stored?.[key]);
    return [...(then ?? [])].flatMap(([key, problem]) => (isNew(key) ? problem : []));
  }

  /** Every setting that this node reads, except those of one machine. */
  states(): readonly SettingState[] {
    const [running, wanted] = [this.#running.config, this.#wanted.config];
    const both = [running, wanted].flatMap((config) => sharedKeysOf(config, this.#node));
    return [...new Map(both.map((known) => [known.key, known])).values()].map((known) => {
      const { key } = known;
      const [value, next] = [effectiveText(running, known), effectiveText(wanted, known)];
      // If both agree, a restart would change only the source.
      const { applied } = value === next ? this.#wanted : this.#running;
      const own = valueAt(this.#file.input.table, key) === undefined ? 'default' : 'file';
      const source = Object.hasOwn(applied, key) ? 'cluster' : own;
      return { key, value, source, ...(value !== next && { next }) };
    });
  }

  /** Why the node does not run with what the cluster and its file say now, as sentences with a remedy. */
  problems(): readonly string[] {
    const { refused, applied } = this.#wanted;
    const how = this.#node.storage ? '"predastore restart"' : '"systemctl restart predastore" on its machine';
    const pending = `${NEEDS_RESTART} ${this.#pending.join(', ')}. Run ${how}.`;
    return [
      ...(this.#ignoresCluster ? [IGNORING] : []),
      ...[...refused].map(
        ([key, problem]) =>
          `The node does not use the cluster's ${key}. ${problem} Or run "predastore config unset ${key}".`,
      ),
      ...(this.#pending.length === 0 ? [] : [pending]),
      ...this.#edits.problems(applied),
    ];
  }

  /** Warnings about the stored settings, and the lines of the file that they replace. */
  notices(): readonly string[] {
    const { config, applied } = this.#wanted;
    const replaced = Object.entries(applied).flatMap(([key, value]) => {
      const own = valueAt(this.#file.input.table, key);
      if (own === undefined || valueText(own) === valueText(value)) return [];
      const kept = key === 's3.domains' ? '. These names stay valid for path-style requests' : '';
      const where = key === 's3.domains' ? ' on virtual-hosted requests' : '';
      return `${nameInFile(key)} = ${JSON.stringify(own)} in ${this.#file.file} has no effect${where}, because the cluster sets ${key}${kept}`;
    });
    const isIdle = (key: string): boolean =>
      /^ratelimit\.(?!enabled)/.test(key) && config.rateLimit === undefined;
    const idle = Object.keys(applied)
      .filter(isIdle)
      .map((key) => `${key} has no effect until ratelimit.enabled is true`);
    return [...config.notices.slice(this.#file.notices.length), ...replaced, ...idle];
  }
}

function only(settings: StoredSettings, keeps: (key: string) => boolean): StoredSettings {
  return Object.fromEntries(Object.entries(settings).filter(([key]) => keeps(key)));
}
