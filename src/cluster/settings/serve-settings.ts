// Tells other nodes which settings this node runs with, and whether it could use proposed ones.

import type { MemberTable } from '../../metadata/tables/member-table.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import type { Subscription } from '../../net/bus/peer-endpoint.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { configConflicts } from '../layout/config-conflicts.ts';
import type { FileDescription } from '../layout/file-differences.ts';
import { NODE_SETTINGS, type SettingsQuestion, type SettingsReport } from './settings-messages.ts';

/** A storage node knows the members. Any other node sends the description of its file instead. */
type Source = { readonly layout: ClusterLayout } & (
  { readonly members: Pick<MemberTable, 'list' | 'ring'> } | { readonly file: FileDescription }
);

export function serveSettings(connection: Pick<BusConnection, 'subscribe'>, source: Source): Subscription {
  return NODE_SETTINGS.at(source.layout.self).serve(connection, (question) => ownReport(source, question));
}

export function ownReport(source: Source, { record, proposed }: SettingsQuestion): SettingsReport {
  const { layout } = source;
  const { settings } = layout;
  if (record !== undefined) layout.adopt({ v: 1, ...record });
  return {
    settings: settings.states(),
    notices: settings.notices(),
    objections: proposed === undefined ? [] : settings.objectionsTo(proposed),
    ...('members' in source
      ? { conflicts: configConflicts(layout, source.members) }
      : { conflicts: settings.problems(), file: source.file }),
  };
}
