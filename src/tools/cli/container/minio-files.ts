// Reads the files from which MinIO takes variables: its secrets and its environment file. As at MinIO, a
// secret replaces its variable, and the environment file replaces both.

import { statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { isPredastoreError, systemCodeOf, undefinedOn } from '../../../base/core/errors.ts';
import { readTextFile } from '../../../base/platform/text-file.ts';
import { misuse } from '../command.ts';
import type { Leftover } from './minio-leftovers.ts';

/** By variable: the name of the file that MinIO's image reads if the variable is not set. */
const SECRET_FILES = {
  MINIO_ACCESS_KEY_FILE: 'access_key',
  MINIO_SECRET_KEY_FILE: 'secret_key',
  MINIO_ROOT_USER_FILE: 'access_key',
  MINIO_ROOT_PASSWORD_FILE: 'secret_key',
  MINIO_KMS_SECRET_KEY_FILE: 'kms_master_key',
};
/** A file of the older name also replaces the newer variable. */
const NEWER_NAMES = { MINIO_ACCESS_KEY: 'MINIO_ROOT_USER', MINIO_SECRET_KEY: 'MINIO_ROOT_PASSWORD' };
const ENVIRONMENT_FILE = { variable: 'MINIO_CONFIG_ENV_FILE', name: 'config.env', limitBytes: 1024 * 1024 };
const ASSIGNMENT = /^(?:export\s+)?(_?MINIO_[\w-]+)=(.*)$/;
const QUOTED = /^(["'])(.*)\1$/;

/** Changes `environment`. `root` is the working directory of MinIO's image. */
export function readMinioFiles(environment: NodeJS.ProcessEnv, root = '/'): readonly Leftover[] {
  for (const [variable, name] of Object.entries(SECRET_FILES)) {
    const file = locate(environment, variable, name, [join(root, 'run/secrets'), root]);
    if (file === undefined) continue;
    environment[variable] = file;
    Reflect.deleteProperty(environment, variable.replace(/_FILE$/, ''));
  }
  for (const [older, newer] of Object.entries(NEWER_NAMES)) {
    const file = environment[`${older}_FILE`];
    if (file === undefined) continue;
    environment[`${newer}_FILE`] ??= file;
    for (const name of [newer, `${older}_FILE`]) Reflect.deleteProperty(environment, name);
  }
  const file = locate(environment, ENVIRONMENT_FILE.variable, ENVIRONMENT_FILE.name, [root]);
  return file === undefined ? [] : readEnvironmentFile(environment, file);
}

/**
 * Removes the variable. MinIO skips every missing file. Here only the image's default may be missing, because
 * a forgotten mount would drop what the file asks for.
 */
function locate(
  environment: NodeJS.ProcessEnv,
  variable: string,
  defaultName: string,
  directories: readonly string[],
): string | undefined {
  const name = environment[variable]?.trim() ?? defaultName;
  Reflect.deleteProperty(environment, variable);
  const file = directories.map((directory) => resolve(directory, name)).find(isFile);
  if (file !== undefined || name === defaultName || name === '') return file;
  throw misuse(`${variable} names no file that this container can read. Mount it, or remove the variable.`);
}

export function isFile(path: string): boolean {
  const isOfSystem = (error: unknown): boolean => systemCodeOf(error) !== undefined;
  return undefinedOn(isOfSystem, () => statSync(path))?.isFile() === true;
}

function readEnvironmentFile(environment: NodeJS.ProcessEnv, file: string): readonly Leftover[] {
  const leftovers: Leftover[] = [];
  for (const [at, line] of linesOf(file).entries()) {
    if (line === '' || line.startsWith('#')) continue;
    const [, name, value = ''] = ASSIGNMENT.exec(line) ?? [];
    if (name === undefined) {
      // The line may be a part of a secret, so only its number is shown.
      const remedy = 'only lines of the form MINIO_NAME=VALUE are read';
      leftovers.push({ what: `line ${at + 1} of ${file}`, remedy, isEssential: line.includes('MINIO_') });
      continue;
    }
    environment[name] = value.replace(QUOTED, '$2');
    if (`${name}_FILE` in SECRET_FILES) Reflect.deleteProperty(environment, `${name}_FILE`);
  }
  return leftovers;
}

function linesOf(file: string): readonly string[] {
  try {
    const text = readTextFile(file, 'environment file', ENVIRONMENT_FILE.limitBytes);
    return text.split('\n').map((line) => line.trim());
  } catch (error) {
    if (!isPredastoreError(error)) throw error;
    throw misuse(`${ENVIRONMENT_FILE.variable}: ${error.message}`, error);
  }
}

/** For a store that does not read them: the files that MinIO's image would read without any variable. */
export function unreadMinioFiles(environment: NodeJS.ProcessEnv, root = '/'): readonly Leftover[] {
  const secrets = [...new Set(Object.values(SECRET_FILES))].map((name) => join(root, 'run/secrets', name));
  const remedy = 'set variables, or name the file in a variable that ends with _FILE';
  return [...secrets, join(root, ENVIRONMENT_FILE.name)]
    .filter((file) => isFile(file) && !Object.values(environment).includes(file))
    .map((what) => ({ what, remedy, isEssential: false }));
}
