// What a repeated import of identities sends to the cluster, and what it tells the operator first.

import { afterEach, expect, jest, test } from '@jest/globals';
import { Acceptances } from '../../../../src/tools/cli/store/import/identities/acceptances.ts';
import { applyIdentities } from '../../../../src/tools/cli/store/import/identities/apply-identities.ts';
import { IdentityReport } from '../../../../src/tools/cli/store/import/identities/identity-report.ts';
import { readExport } from '../../../../src/tools/cli/store/import/identities/minio-export.ts';
import { planIdentities } from '../../../../src/tools/cli/store/import/identities/plan-identities.ts';
import { exportOf } from '../../../support/minio-export.ts';

afterEach(() => jest.restoreAllMocks());

/** The messages and the changes, in their order. */
async function stepsOf({ version, outcome, status = 'enabled', isDryRun = false }) {
  const steps = [];
  jest.spyOn(process.stderr, 'write').mockImplementation((text) => steps.push(text) > 0);
  const askAny = async (operation, request) => {
    if (operation !== 'AdminImportUser') return { users: [], buckets: [], next: '' };
    if (!request.dry_run) steps.push('import');
    return { name: 'app', outcome };
  };
  await applyIdentities(planIdentities(readExport(exportOf({ users: { app: { status } } })), undefined), {
    calls: { askAny, report: async () => ({ cluster_version: version }) },
    report: new IdentityReport(),
    accepted: new Acceptances([]),
    bucketsFromMinio: new Map(),
    isDryRun,
  });
  return steps;
}

const WARNING = expect.stringMatching(/upgrade finalize.*removed here: app\./);

test.each([
  [{ version: 4, outcome: 'created' }, [WARNING, 'import']],
  [{ version: 4, outcome: 'created', isDryRun: true }, [WARNING]],
  [{ version: 4, outcome: 'updated' }, ['import']],
  [{ version: 5, outcome: 'created' }, ['import']],
  [{ version: 5, outcome: 'unchanged' }, []],
  [{ version: 5, outcome: 'unchanged', status: 'disabled' }, ['import']],
])('the steps of an import with %j', async (given, steps) => {
  expect(await stepsOf(given)).toEqual(steps);
});

test.each([
  ['changed', { app: {} }],
  ['disabled', { app: { status: 'disabled' } }],
  ['deleted', {}],
])('an import fails if the cluster does not store a user that was %s at MinIO', async (_, users) => {
  const earlier = { account: '1', name: 'app', imported_key: 'app', access_key_ids: ['app'] };
  const askAny = async (operation, request) => {
    if (operation !== 'AdminImportUser') return { users: [earlier], buckets: [], next: '' };
    if (!request.dry_run) throw new Error('no quorum');
    return { name: 'app', outcome: 'updated' };
  };
  const applying = applyIdentities(planIdentities(readExport(exportOf({ users })), undefined), {
    calls: { askAny },
    report: new IdentityReport(),
    accepted: new Acceptances([]),
    bucketsFromMinio: new Map(),
  });
  await expect(applying).rejects.toThrow('no quorum');
});

test('an import disables keys first, and creates users last', async () => {
  const users = { added: {}, changed: {}, disabled: { status: 'disabled' } };
  const steps = [];
  const askAny = async (operation, { access_key_id: id, dry_run }) => {
    if (operation !== 'AdminImportUser') return { users: [], buckets: [], next: '' };
    if (!dry_run) steps.push(id);
    return { name: id, outcome: id === 'added' ? 'created' : 'updated' };
  };
  await applyIdentities(planIdentities(readExport(exportOf({ users })), undefined), {
    calls: { askAny, report: async () => ({ cluster_version: 5 }) },
    report: new IdentityReport(),
    accepted: new Acceptances([]),
    bucketsFromMinio: new Map(),
  });
  expect(steps).toEqual(['disabled', 'changed', 'added']);
});
