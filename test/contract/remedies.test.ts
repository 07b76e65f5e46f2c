// Every message of `status` and `doctor` that names a command has a test that runs the command. Such a test
// calls `followRemedy` (test/support/remedies.ts) with words of that message.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import ts from 'typescript';

/** The files whose text the two commands print, also as the reason of a node or the problem of a disk. */
const SOURCES = [
  ...filesIn('src/cluster/health'),
  ...filesIn('src/cluster/doctor'),
  ...filesIn('src/tools/cli/commands').filter((file) =>
    /\/(status|doctor|cluster-state|class-capacity-text|account-removal-text)[^/]*$/.test(file),
  ),
  'src/base/native/addon.ts',
  'src/cluster/gateways/gateway-registry.ts',
  'src/cluster/layout/config-conflicts.ts',
  'src/cluster/node-status.ts',
  'src/cluster/reencoding/cluster-checks.ts',
  'src/cluster/layout/applied-settings.ts',
  'src/cluster/layout/edited-file.ts',
  'src/cluster/layout/file-differences.ts',
  'src/metadata/log/stream-trust.ts',
  'src/metadata/recovery/rollback-rules.ts',
  'src/metadata/stream-metadata.ts',
  'src/storage/data-directory/metadata-location.ts',
  'src/storage/disks/disk.ts',
  'src/storage/disks/open-disk.ts',
  'src/storage/segments/index/shard-index.ts',
];

const COMMAND =
  /["`](predastore|s3d|systemctl|journalctl|timedatectl|ulimit|chown|chmod|df|smartctl|npm) |^sysctl |with predastore [a-z]/;

function filesIn(directory: string): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.endsWith('.ts')).map((name) => join(directory, name));
}

/** What `take` returns for the outermost nodes of a file for which it returns something. */
function collect(file: string, take: (node: ts.Node) => string | undefined, descends = false): string[] {
  const found: string[] = [];
  const visit = (node: ts.Node): void => {
    const text = take(node);
    if (text !== undefined) found.push(text);
    if (text === undefined || descends) ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(file, readFileSync(file, 'utf8'), ts.ScriptTarget.Latest));
  return found;
}

/** The text of a string, a template or a sum of them, with `…` for what is inserted. */
function textOf(node: ts.Node): string | undefined {
  if (ts.isStringLiteralLike(node)) return node.text;
  if (ts.isTemplateExpression(node))
    return [node.head, ...node.templateSpans.map(({ literal }) => literal)].map(({ text }) => text).join('…');
  if (!ts.isBinaryExpression(node) || node.operatorToken.kind !== ts.SyntaxKind.PlusToken) return undefined;
  const parts = [textOf(node.left), textOf(node.right)];
  return parts.includes(undefined) ? undefined : parts.join('');
}

function followedWordsOf(node: ts.Node): string | undefined {
  const isCall =
    ts.isCallExpression(node) && ts.isIdentifier(node.expression) && node.expression.text === 'followRemedy';
  return isCall ? textOf(node.arguments[2]!) : undefined;
}

const messages = SOURCES.flatMap((file) => collect(file, textOf)).filter((text) => COMMAND.test(text));
const followed = filesIn('test')
  .filter((file) => readFileSync(file, 'utf8').includes('followRemedy('))
  .flatMap((file) => collect(file, followedWordsOf, true));

/** Words stand for one message only: the shortest that has them. */
function messageWith(words: string): string | undefined {
  return messages.filter((text) => text.includes(words)).sort((a, b) => a.length - b.length)[0];
}

test('each message that names a command has a test that follows it', () => {
  const covered = followed.map(messageWith);
  expect(messages.filter((text) => !covered.includes(text))).toEqual([]);
});
