// What a client of the change feed builds: the entries of a listing, kept up to date by changes.

export class ListingMirror {
  readonly #entries = new Map();

  get size(): number {
    return this.#entries.size;
  }

  clear(): void {
    this.#entries.clear();
  }

  has({ Key, VersionId }): boolean {
    return this.#entries.has(nameOf(Key, VersionId));
  }

  /** Adds the entries of a page of ListObjectsV2 or ListObjectVersions. */
  addPage({ Contents = [], Versions = [], DeleteMarkers = [] }): this {
    for (const entry of [...Contents, ...Versions]) this.apply({ Type: 'put', ...entry });
    for (const entry of DeleteMarkers) this.apply({ Type: 'delete-marker', ...entry });
    return this;
  }

  apply({ Position: _position, Owner: _owner, LatestVersionId, ...change }): void {
    const name = nameOf(change.Key, change.VersionId);
    if (change.Type === 'delete') this.#entries.delete(name);
    else this.#entries.set(name, change);
    const latest = change.IsLatest ? change.VersionId : LatestVersionId;
    if (latest === undefined) return;
    for (const entry of this.#entries.values())
      if (entry.Key === change.Key) entry.IsLatest = entry.VersionId === latest;
  }

  /** By key and version. */
  get content(): object {
    return Object.fromEntries(this.#entries);
  }
}

const nameOf = (key, versionId) => (versionId === undefined ? key : `${key} ${versionId}`);
