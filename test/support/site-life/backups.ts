// Backs up a changing directory with the real restic, and prunes all but the last snapshots.

import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import type { SeededChance } from '../seeded-chance.ts';
import { SEED_BYTES, verifiableBytes } from '../verifiable-bytes.ts';
import { Application, type Gateways } from './application.ts';

const FILES = 24;
const FILE_BYTES = 2_000_000;
const CHANGED_FILES = 6;
const SNAPSHOTS_KEPT = 2;
const RESTIC_LIMIT_MS = 120_000;

export class Backups extends Application {
  readonly bucket = 'backups';
  protected readonly pauseMs = 45_000;
  readonly #directory: string;
  /** The seed of each file's content. */
  readonly #files: Buffer[] = [];
  #snapshots: { readonly id: string; readonly files: readonly Buffer[] }[] = [];

  constructor(gateways: Gateways, chance: SeededChance, directory: string) {
    super(gateways, chance);
    this.#directory = directory;
  }

  async prepare(): Promise<void> {
    mkdirSync(join(this.#directory, 'files'), { recursive: true });
    for (let file = 0; file < FILES; file += 1) this.#change(file);
    await this.gateways.send(new CreateBucketCommand({ Bucket: this.bucket }));
    await this.#restic('init');
    await this.step();
  }

  protected async step(): Promise<void> {
    for (let count = 0; count < CHANGED_FILES; count += 1) this.#change(this.chance.integer(0, FILES - 1));
    // An outage may have left the lock of an earlier command.
    await this.#restic('unlock', '--remove-all');
    const lines = (await this.#restic('backup', '--quiet', '--json', 'files')).trim().split('\n');
    const snapshot = { id: JSON.parse(lines.at(-1)).snapshot_id, files: [...this.#files] };
    this.#snapshots = [...this.#snapshots, snapshot].slice(-SNAPSHOTS_KEPT);
    const stored: string[] = (await this.#restic('list', 'snapshots')).trim().split('\n');
    for (const { id } of this.#snapshots)
      if (!stored.some((one) => one.startsWith(id))) this.noteWrong(`the snapshot ${id} is gone`);
    const old = stored.filter((one) => !this.#snapshots.some(({ id }) => one.startsWith(id)));
    if (old.length > 0) await this.#restic('forget', '--prune', ...old);
  }

  protected async readEverything(): Promise<void> {
    await this.#restic('unlock', '--remove-all');
    await this.#restic('check', '--read-data');
    const target = join(this.#directory, 'restored');
    for (const { id, files } of this.#snapshots) {
      await this.#restic('restore', id, '--target', target);
      for (const [file, seed] of files.entries())
        if (!readFileSync(join(target, `files/${file}`)).equals(verifiableBytes(FILE_BYTES, seed)))
          this.noteWrong(`file ${file} of the snapshot ${id} has other bytes`);
      rmSync(target, { recursive: true });
    }
  }

  #change(file: number): void {
    this.#files[file] = this.chance.bytes(SEED_BYTES);
    writeFileSync(join(this.#directory, `files/${file}`), verifiableBytes(FILE_BYTES, this.#files[file]));
  }

  async #restic(...args: string[]): Promise<string> {
    const { accessKeyId, secretAccessKey, region, caFile } = this.gateways.access;
    const env = {
      PATH: process.env['PATH'],
      RESTIC_REPOSITORY: `s3:${this.gateways.endpoint()}/${this.bucket}`,
      RESTIC_PASSWORD: 'test',
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_DEFAULT_REGION: region,
    };
    const options = { env, cwd: this.#directory, timeout: RESTIC_LIMIT_MS };
    return (await promisify(execFile)('restic', [...args, '--no-cache', '--cacert', caFile], options)).stdout;
  }
}
