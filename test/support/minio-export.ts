// Builds archives like that of `mc admin cluster iam export`.

import { crc32, deflateRawSync } from 'node:zlib';

/** `entries` are pairs of a name and a content. `declaredBytes` replaces the size of every entry. */
export function zipOf(entries, declaredBytes = undefined) {
  const [files, directory] = [[], []];
  let offset = 0;
  for (const [name, content] of entries) {
    const [bytes, stored] = [Buffer.from(content), deflateRawSync(content, { level: 1 })];
    const shared = Buffer.alloc(26);
    shared.writeUInt16LE(20, 0);
    shared.writeUInt16LE(8, 4);
    shared.writeUInt32LE(crc32(bytes), 10);
    shared.writeUInt32LE(stored.length, 14);
    shared.writeUInt32LE(declaredBytes ?? bytes.length, 18);
    shared.writeUInt16LE(name.length, 22);
    const rest = Buffer.alloc(14);
    rest.writeUInt32LE(offset, 10);
    files.push(Buffer.from('PK\x03\x04'), shared, Buffer.from(name), stored);
    directory.push(Buffer.from('PK\x01\x02\x14\0'), shared, rest, Buffer.from(name));
    offset += 30 + name.length + stored.length;
  }
  const end = Buffer.alloc(22);
  end.write('PK\x05\x06');
  for (const at of [8, 10]) end.writeUInt16LE(entries.length, at);
  end.writeUInt32LE(Buffer.concat(directory).length, 12);
  end.writeUInt32LE(offset, 16);
  return Buffer.concat([...files, ...directory, end]);
}

export const secretOf = (id) => `secret-of-${id}`;
export const documentOf = (statements) => ({ Version: '2012-10-17', Statement: statements });
const statementOf = (Effect) => (actions, resources, Condition) => ({
  Effect,
  Action: actions.split(' ').map((name) => (name.includes(':') ? name : `s3:${name}`)),
  Resource: resources.split(' ').map((pattern) => `arn:aws:s3:::${pattern}`),
  ...(Condition && { Condition }),
});
/** Both take actions without `s3:` and resources without `arn:aws:s3:::`, separated by spaces. */
export const [allow, deny] = [statementOf('Allow'), statementOf('Deny')];

const mapped = (object, change) =>
  Object.fromEntries(Object.entries(object).map(([name, value]) => [name, change(value, name)]));

/**
 * The entries of an export. `users` and `groups` have the names of their policies in `policy`, and
 * `serviceAccounts` their own statements in `statements`. Other fields are MinIO's.
 */
export function entriesOf({ policies = {}, users = {}, groups = {}, serviceAccounts = {}, external = {} }) {
  const mappingsOf = (holders) =>
    Object.fromEntries(
      Object.entries(holders).flatMap(([name, { policy }]) =>
        policy ? [[name, { version: 1, policy }]] : [],
      ),
    );
  const files = {
    policies: mapped(policies, documentOf),
    users: mapped(users, ({ policy: _, ...user }, id) => ({
      secretKey: secretOf(id),
      status: 'enabled',
      ...user,
    })),
    groups: mapped(groups, ({ policy: _, ...group }) => ({ version: 1, status: 'enabled', ...group })),
    svcaccts: mapped(serviceAccounts, ({ statements, claims, ...account }, id) => ({
      accessKey: id,
      secretKey: secretOf(id),
      status: 'on',
      groups: null,
      expiration: '1970-01-01T00:00:00Z',
      claims:
        claims === null
          ? null
          : {
              parent: account.parent,
              'sa-policy': statements ? 'embedded-policy' : 'inherited-policy',
              ...claims,
            },
      sessionPolicy: statements ? documentOf(statements) : null,
      ...account,
    })),
    user_mappings: mappingsOf(users),
    group_mappings: mappingsOf(groups),
    stsuser_mappings: mappingsOf(external),
  };
  return Object.entries(files).map(([name, value]) => [`iam-assets/${name}.json`, JSON.stringify(value)]);
}

export const exportOf = (identities) => zipOf(entriesOf(identities));
