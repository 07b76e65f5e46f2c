// Answers `s3.admin.settings` and `s3.admin.changesetting`: reports the settings that the nodes run with, and
// changes those in the cluster record.
//
// Invariants:
//   1. A change is stored only if every node that answers can use it together with its own file.
//   2. A reply has only what the nodes reported. A node that does not answer is listed as such.
//   3. Any stored key can be removed, also one that this release does not know.

import type { NodeId } from '../../base/core/ids.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { StoredSettings } from '../../contracts/cluster-record.ts';
import { present } from '../../base/core/assert.ts';
import { keyRefusal, settingKey, valueText } from '../../contracts/config/setting-keys.ts';
import { parseValue } from '../../contracts/config/stored-settings.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import type { AdminAnswers } from '../../s3/service/handler.ts';
import { nodeList } from '../health/phrases.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { withinReplyLimits } from '../layout/config-conflicts.ts';
import { fileDifferences } from '../layout/file-differences.ts';
import { ownReport } from './serve-settings.ts';
import { NODE_SETTINGS, type SettingsQuestion, type SettingsReport } from './settings-messages.ts';

/** The cluster record travels in single messages between nodes, so its settings must stay small. */
const STORED_CHARACTERS_MAX = 32 * 1024;

type Overview = ReplyOf<'AdminSettings'>;

interface Answer {
  readonly node: NodeId;
  readonly report: SettingsReport | undefined;
}

interface AdminParts {
  readonly layout: ClusterLayout;
  readonly members: Pick<MemberTable, 'list' | 'ring' | 'readCluster'>;
  readonly connection: Pick<BusConnection, 'ask'>;
  readonly logger: Logger;
}

export function settingsHandlers(
  parts: Omit<AdminParts, 'logger'>,
  { logger }: Pick<Runtime, 'logger'>,
): AdminAnswers<'AdminSettings' | 'AdminChangeSetting'> {
  const admin = new SettingsAdmin({ ...parts, logger: logger.child({ part: 'settings' }) });
  return {
    AdminSettings: (request) => admin.report(request),
    AdminChangeSetting: (request) => admin.change(request),
  };
}

class SettingsAdmin {
  readonly #parts: AdminParts;

  constructor(parts: AdminParts) {
    this.#parts = parts;
  }

  /** It needs no quorum. */
  async report({ key }: RequestOf<'AdminSettings'>): Promise<Overview> {
    if (key !== undefined && !Object.hasOwn(this.#stored, key)) requireKey(key, false);
    return this.#overview(key);
  }

  async change({
    key,
    value: text,
  }: RequestOf<'AdminChangeSetting'>): Promise<ReplyOf<'AdminChangeSetting'>> {
    const { layout, members, logger } = this.#parts;
    const current = await members.readCluster();
    if (current !== undefined) layout.adopt(current.record);
    if (text !== undefined || !Object.hasOwn(this.#stored, key)) requireKey(key, true);
    const value = text === undefined ? undefined : valueOf(key, text);
    const changed = JSON.stringify(value) !== JSON.stringify(this.#stored[key]);
    const isFirstRecord = changed && layout.record === undefined;
    if (changed) {
      if (value !== undefined) this.#requireStorable();
      await this.#store(key, value);
      logger.info('an operator changed a setting of the cluster', { key, value: value ?? '(unset)' });
    }
    return { changed, ...(isFirstRecord && { stored_layout: true }), ...(await this.#overview(key)) };
  }

  get #stored(): StoredSettings {
    return this.#parts.layout.record?.settings ?? {};
  }

  #requireStorable(): void {
    const { layout } = this.#parts;
    // The first record would also fix the list of machines, which Spinifex changes by rewriting its file.
    if (layout.file.hostEntries && layout.record === undefined)
      throw invalidRequest(
        'files with [[host]] entries describe this cluster, so it stores no settings. Put the setting into the .extra.toml file beside the configuration file of every machine (docs/guide/spinifex.md).',
      );
  }

  async #store(key: string, value: unknown): Promise<void> {
    const { layout } = this.#parts;
    const answers = await this.#askAll({ proposed: withSetting(this.#stored, key, value) });
    const objecting = answers.filter(({ report }) => report?.objections[0] !== undefined);
    refuseObjection(
      objecting.map(({ node }) => node),
      objecting[0]?.report?.objections[0],
    );
    await layout.change((record) => {
      const settings = withSetting(record.settings ?? {}, key, value);
      // Another operator may have changed a related setting meanwhile.
      refuseObjection([layout.self], layout.settings.objectionsTo(settings)[0]);
      return { ...record, settings };
    });
  }

  #askAll(question: SettingsQuestion): Promise<readonly Answer[]> {
    const { layout, members, connection } = this.#parts;
    const { record, config, self } = layout;
    const listed = config.nodes.filter(({ storage, gateway }) => (storage ?? gateway) !== undefined);
    const ids = [...new Set([...listed, ...members.list()].map(({ id }) => id))].sort((a, b) => a - b);
    const whole = record?.settings === undefined ? question : { ...question, record };
    const ask = async (node: NodeId): Promise<Answer> => ({
      node,
      report:
        node === self
          ? ownReport(this.#parts, question)
          : await NODE_SETTINGS.at(node).askIfReachable(connection, whole),
    });
    return Promise.all(ids.map(ask));
  }

  async #overview(only: string | undefined): Promise<Overview> {
    const { layout, members } = this.#parts;
    const answers = await this.#askAll({});
    const reported = answers.flatMap(({ report }) => report?.settings.map(({ key }) => key) ?? []);
    const keys = only === undefined ? [...new Set([...reported, ...Object.keys(this.#stored)])] : [only];
    return {
      settings: keys.map((key) => ({
        key,
        settable: settingKey(key)?.scope === 'cluster',
        ...(Object.hasOwn(this.#stored, key) && { stored: valueText(this.#stored[key]) }),
        values: groupedValues(key, answers),
      })),
      nodes: answers.map(({ node, report }) => ({
        node,
        answers: report !== undefined,
        ...(report?.file && { without_storage: true }),
        conflicts: withinReplyLimits([
          ...(report?.conflicts ?? []),
          ...fileDifferences(report?.file, members.list(), layout.record),
        ]),
        notices: withinReplyLimits(report?.notices ?? []),
      })),
    };
  }
}

function requireKey(key: string, toChange: boolean): void {
  const refusal = keyRefusal(key, { toChange });
  if (refusal !== undefined) throw invalidRequest(refusal);
}

function valueOf(key: string, text: string): unknown {
  const result = parseValue(present(settingKey(key), 'the declaration of a key'), text);
  if ('problem' in result) throw invalidRequest(result.problem);
  return result.value;
}

/** Removes the key if `value` is undefined. */
function withSetting(stored: StoredSettings, key: string, value: unknown): StoredSettings {
  const { [key]: _, ...others } = stored;
  if (value === undefined) return others;
  const settings = { ...others, [key]: value };
  if (JSON.stringify(settings).length <= STORED_CHARACTERS_MAX) return settings;
  throw invalidRequest(
    `the settings of the cluster would exceed ${STORED_CHARACTERS_MAX} characters. Unset some first.`,
  );
}

function refuseObjection(nodes: readonly NodeId[], objection: string | undefined): void {
  if (objection === undefined) return;
  throw invalidRequest(
    `nothing was changed, because of the other settings of ${nodeList(nodes)}: ${objection}`,
  );
}

/** The nodes that report the same about `key` share an entry. */
function groupedValues(key: string, answers: readonly Answer[]): Overview['settings'][number]['values'] {
  const groups = new Map<string, Overview['settings'][number]['values'][number]>();
  for (const { node, report } of answers) {
    const state = report?.settings.find((one) => one.key === key);
    if (state === undefined) continue;
    const { value, source, next } = state;
    const name = JSON.stringify([value, source, next]);
    const group = groups.get(name) ?? {
      value,
      source,
      ...(next !== undefined && { after_restart: next }),
      nodes: [],
    };
    group.nodes.push(node);
    groups.set(name, group);
  }
  return [...groups.values()];
}
