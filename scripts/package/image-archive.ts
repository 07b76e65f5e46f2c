// Writes the images `predastore` and `predastore-root` of one architecture as one archive, from the tarball
// and pinned Debian packages. That needs neither a container engine nor emulation.
//
// The archive is an OCI image layout. Like the output of `docker save`, it also has a manifest.json, which
// Podman and older Docker engines need to load several images and their health check.

import { mkdirSync, readFileSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { predastoreVersion } from '../../src/base/platform/version.ts';
import { NAMES, type Architecture } from './architectures.ts';
import { fetchDebianPackages, unpackDebianPackages, type DebianPackage } from './debian-packages.ts';
import { writeImageRoot } from './image-root.ts';
import { imageSettingsOf } from './image-settings.ts';
import { buildTime, gzipOptions, run, sha256Of, tarOptions, write, writeJson } from './tools.ts';

const MEDIA_TYPE = 'application/vnd.oci.image';

export interface ImagePlan {
  readonly architecture: Architecture;
  readonly tarball: string;
  /** The names and tags of the main image. The other image has `-root` after each name. */
  readonly names: readonly (readonly [name: string, tag: string])[];
  /** The directory that keeps downloads. */
  readonly inputs: string;
  readonly isFast: boolean;
  /** A directory to work in, and the directory for the archive. Both paths are absolute. */
  readonly work: string;
  readonly out: string;
}

export interface ImageArchive {
  readonly file: string;
  /** The packages of which the image holds files. */
  readonly debianPackages: readonly DebianPackage[];
}

interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

export function buildImageArchive(plan: ImagePlan): ImageArchive {
  const { architecture, tarball, work } = plan;
  const find = unpackDebianPackages(fetchDebianPackages(architecture, plan.inputs), join(work, 'debian'));
  const archive = join(work, 'layer.tar');
  const debianPackages = writeImageRoot({ architecture, tarball, find, root: join(work, 'root'), archive });
  const layout = join(work, 'layout');
  writeLayout(layout, archive, plan);
  const file = join(plan.out, `predastore-${predastoreVersion()}-image-${architecture}.tar`);
  run('tar', [...tarOptions(), '-cf', file, 'oci-layout', 'index.json', 'manifest.json', 'blobs'], layout);
  return { file, debianPackages };
}

function writeLayout(layout: string, archive: string, { architecture, names, isFast }: ImagePlan): void {
  mkdirSync(join(layout, 'blobs/sha256'), { recursive: true });
  const rootfs = { type: 'layers', diff_ids: [`sha256:${sha256Of(archive)}`] };
  run('gzip', [...gzipOptions(isFast), archive]);
  const layer = addBlob(layout, `${archive}.gz`, 'layer.v1.tar+gzip');
  const created = new Date(buildTime() * 1000).toISOString();
  const platform = { architecture: NAMES[architecture].debian, os: 'linux' };
  const main = imageSettingsOf(readFileSync('Dockerfile', 'utf8'));
  const asRoot = imageSettingsOf(readFileSync('scripts/package/root.Dockerfile', 'utf8'), main);
  const images = Object.entries({ '': main, '-root': asRoot }).map(([suffix, settings]) => {
    const description = { created, ...platform, config: settings, rootfs, history: [{ created }] };
    const config = addDocument(layout, description, 'config.v1+json');
    const content = {
      schemaVersion: 2,
      mediaType: `${MEDIA_TYPE}.manifest.v1+json`,
      config,
      layers: [layer],
    };
    const tags = names.map(([name, tag]) => `${name}${suffix}:${tag}`);
    return { config, tags, manifest: addDocument(layout, content, 'manifest.v1+json') };
  });
  writeJson(join(layout, 'oci-layout'), { imageLayoutVersion: '1.0.0' });
  writeJson(join(layout, 'index.json'), {
    schemaVersion: 2,
    mediaType: `${MEDIA_TYPE}.index.v1+json`,
    manifests: images.flatMap(({ manifest, tags }) =>
      tags.map((name) => ({ ...manifest, platform, annotations: annotationsOf(name) })),
    ),
  });
  writeJson(
    join(layout, 'manifest.json'),
    images.map(({ config, tags }) => ({ Config: pathOf(config), RepoTags: tags, Layers: [pathOf(layer)] })),
  );
}

/** containerd, which newer Docker engines use, wants the full form of a name. */
function annotationsOf(name: string): object {
  return {
    'io.containerd.image.name': name.includes('/') ? name : `docker.io/library/${name}`,
    'org.opencontainers.image.ref.name': name,
  };
}

/** Moves the file into the layout. */
function addBlob(layout: string, file: string, type: string): Descriptor {
  const blob = {
    mediaType: `${MEDIA_TYPE}.${type}`,
    digest: `sha256:${sha256Of(file)}`,
    size: statSync(file).size,
  };
  renameSync(file, join(layout, pathOf(blob)));
  return blob;
}

function addDocument(layout: string, document: object, type: string): Descriptor {
  write(join(layout, 'document'), JSON.stringify(document));
  return addBlob(layout, join(layout, 'document'), type);
}

function pathOf({ digest }: Descriptor): string {
  return `blobs/${digest.replace(':', '/')}`;
}
