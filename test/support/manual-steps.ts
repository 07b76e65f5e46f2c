// Runs the commands of a section of the manual as they are written there.

import { readFileSync } from 'node:fs';
import * as sdk from '@aws-sdk/client-s3';

/** For each `sh` block of the section, its commands as lists of words. */
export function commandsIn(page, heading) {
  const section = readFileSync(page, 'utf8').split(`\n## ${heading}\n`)[1].split('\n## ')[0];
  return [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, block]) => {
    const commands = block.replaceAll('\\\n', ' ').match(/(?:'[^']*'|[^'\n])+/g);
    return commands
      .filter((command) => command.trim() !== '')
      .map((command) => command.match(/'[^']*'|\S+/g).map((word) => word.replace(/^'|'$/g, '')));
  });
}

/** `examples` maps the example values of the page to real ones. Throws if the command fails; resolves with its output. */
export async function runCommand(cluster, command, examples = {}) {
  const [program, ...words] = command.map((word) => examples[word] ?? word);
  if (program === 'aws') return cluster.s3(1, 5).send(s3apiCommand(words));
  const { code, text } = await cluster.predastore(...words);
  if (code !== 0) throw new Error(`${command.join(' ')}: ${text}`);
  return text;
}

/** The AWS CLI derives its command and flag names from those of the API. */
function s3apiCommand([_s3api, name, ...words]) {
  const pascalCase = (text) => text.replace(/(?:^-*|-)(\w)/g, (_match, letter) => letter.toUpperCase());
  const input = {};
  for (const [index, word] of words.entries()) {
    if (!word.startsWith('--')) continue;
    const value = words[index + 1] ?? '--';
    input[pascalCase(word)] = value.startsWith('--') || (value.startsWith('{') ? JSON.parse(value) : value);
  }
  return new sdk[`${pascalCase(name)}Command`](input);
}
