// What clients have done at two sites, and the checks of what they see there afterwards.
//
// Each violation names the promise that it breaks:
//   own-deletions  A marker of expiry or of a discard stays at its site, and never counts as missing.
//   expiry         Lifecycle leaves a version alone until the other site has it, or it is listed as excluded.
//                  If that site can be asked, no exclusion excuses a copy that it has lost or discarded.
//   kept           Replication itself removes no version, and never replaces the last copy with an older one.
//   caught-up      When nothing waits, the other site has every version with its bytes, locks, tags and ACL.
//   failback       The same holds for changes that clients made to replicas.
//   protection     No lock is weaker, no object more public and no tag older than clients have made it.
//   disabled-acl   An ACL that is disabled at the source opens nothing at the destination.
//   provisional    A restored site expires nothing and changes nothing at the other one until the operator allows it.
//   progress       Once all faults have ended, nothing waits for ever.

const PROPERTIES = ['tags', 'acl', 'hold', 'retention'];
/** The removals that a site makes on purpose, and that the other site need not undo. */
const OWN_CAUSES = new Set(['client', 'expiry']);

/** An object version or a delete marker. */
class Version {
  /** For each property, its values in the order in which clients set them, each with the site. */
  changes = {};
  /** By site. A site that never had the version has no entry. */
  copies = new Map();

  /** `maker` is `client`, `expiry` or `discard`. */
  constructor({ number, key, text, origin, maker, properties }) {
    Object.assign(this, { number, key, text, origin, maker });
    this.isMarker = text === undefined;
    this.name = `${key}:${text ?? `marker${number}`}`;
    for (const name of this.isMarker ? [] : PROPERTIES)
      this.changes[name] = [{ value: properties[name], site: origin }];
  }
}

/** A version at one site. */
class Copy {
  /** As `look` returned it. Undefined if it is gone. */
  seen;
  /** `client`, `expiry`, `discard`, `disaster` or `replication`. */
  removedBy;
  /** For each property, the index of the oldest change that the site may show. */
  oldest = { tags: 0, acl: 0, hold: 0, retention: 0 };
  /** A disaster has struck the site, and the other one need not know yet. */
  isInDoubt = false;
  /** `seen` as of the backup from which the version was restored. */
  restored;
  /** The other site has discarded the version, and an operator has asked this one to send it back. */
  isRequested = false;
}

export class Model {
  violations = [];
  /** The sites at which ACLs are disabled, and those at which they ever were. */
  withoutAcls = new Set();
  onceWithoutAcls = new Set();
  /** As in release 0.8.0, only an operator can tell a site about a discard at the other one. */
  hidesDiscards = false;
  #clock;
  #log;
  /** By ETag, or by the id of a marker. */
  #versions = new Map();
  /** By site and key: the current version. */
  #current = new Map();

  constructor(clock, log) {
    this.#clock = clock;
    this.#log = log;
  }

  violate(promise, message) {
    if (this.violations.some((known) => known.message === message)) return;
    this.violations.push({ promise, message });
    this.#log(`VIOLATION ${promise}: ${message}`);
  }

  /** `identity` is the ETag of an object, or the id of a marker. */
  add(identity, description) {
    const version = new Version({ number: this.#versions.size + 1, maker: 'client', ...description });
    this.#versions.set(identity, version);
    return version;
  }

  change(version, site, name, value) {
    version.copies.get(site).oldest[name] = version.changes[name].push({ value, site }) - 1;
  }

  versionsAt(site) {
    return [...this.#versions.values()].filter(({ copies }) => copies.get(site)?.seen !== undefined);
  }

  currentAt(site, key) {
    return this.#current.get(site)?.get(key);
  }

  /** Returns a function that makes the model expect of `site` what it expects now. */
  backUp(site) {
    const kept = this.versionsAt(site).map((version) => {
      const { oldest, seen } = version.copies.get(site);
      return [version, { oldest: { ...oldest }, restored: seen }];
    });
    return () => {
      for (const [version, expected] of kept) Object.assign(version.copies.get(site), expected);
    };
  }

  /** Call before the site is observed after a disaster. */
  forget(site) {
    for (const { copies } of this.#versions.values())
      if (copies.has(site))
        copies.set(site, Object.assign(new Copy(), { removedBy: 'disaster', isInDoubt: true }));
  }

  /** Takes in what `look` returned. `cause` is what has happened at the site since the last call. */
  observe(site, listing, cause) {
    const seen = new Map();
    const current = new Map();
    for (const entry of listing) {
      const version = this.#identify(site, entry, cause);
      if (!current.has(entry.key)) current.set(entry.key, version);
      // A store that orders by arrival gets a second copy if a reply is lost.
      if (!seen.has(version)) seen.set(version, entry);
    }
    this.#current.set(site, current);
    for (const version of this.versionsAt(site))
      if (!seen.has(version)) this.#noteRemoval(site, version, cause);
    for (const [version, entry] of seen) this.#notePresence(site, version, entry, cause);
  }

  #notePresence(site, version, entry, cause) {
    if (!version.copies.has(site)) version.copies.set(site, new Copy());
    const copy = version.copies.get(site);
    const before = copy.seen;
    Object.assign(copy, { seen: entry, removedBy: undefined });
    for (const other of version.copies.values()) if (other !== copy) other.isRequested = false;
    if (version.maker !== 'client' && version.origin !== site)
      this.violate('own-deletions', `${version.name} of ${version.maker} was sent to ${site.name}`);
    if (!version.isMarker) this.#checkProtection(site, version, cause === 'replication' ? before : entry);
  }

  #identify(site, { key, id, etag }, cause) {
    // Two sites that discard the same version give their markers the same id.
    const own = `${site.name} ${key} ${id}`;
    if (etag !== undefined) return this.#versions.get(etag);
    const known = this.#versions.get(own) ?? this.#versions.get(`${key} ${id}`);
    if (known !== undefined) return known;
    if (cause === 'expiry' || cause === 'discard') return this.add(own, { key, origin: site, maker: cause });
    const foreign = [...this.#versions].find(([identity]) => identity.endsWith(` ${key} ${id}`));
    if (foreign === undefined) throw new Error(`no site has made the marker ${id} of ${key} at ${site.name}`);
    return foreign[1];
  }

  #noteRemoval(site, version, cause) {
    // If the version returns, it lacks the changes that had not left this site.
    const { isInDoubt } = version.copies.get(site);
    version.copies.set(site, Object.assign(new Copy(), { removedBy: cause, isInDoubt }));
    if (cause !== 'replication' || version.isMarker) return;
    const successor = site.hasVersions ? undefined : this.currentAt(site, version.key);
    // The source has to send a version again as long as it has it.
    const { seen, removedBy } = version.copies.get(version.origin);
    const isExcused = seen !== undefined || removedBy === 'client';
    if (successor !== undefined && (successor.number > version.number || isExcused)) return;
    this.violate('kept', `replication removed ${version.name} at ${site.name} for ${successor?.name}`);
  }

  #checkProtection(site, version, before) {
    const { seen, oldest } = version.copies.get(site);
    for (const name of PROPERTIES) {
      // An ACL follows its version, which is private until then.
      if (seen[name] === 'private' || this.#indexOf(version, name, seen[name], oldest[name]) >= 0) continue;
      const { value } = version.changes[name][oldest[name]];
      // A COMPLIANCE retention of the other site also wins against a later, weaker one.
      const isCompliance =
        seen[name].startsWith('COMPLIANCE') && this.#indexOf(version, name, seen[name], 0) >= 0;
      if (isCompliance && isStrongerLock(name, seen[name], value)) continue;
      this.violate('protection', `${version.name} at ${site.name} has ${name} ${seen[name]}, not ${value}`);
    }
    const isOpened = seen.acl !== 'private' && before?.acl !== seen.acl;
    if (isOpened && [...this.withoutAcls].some((other) => other !== site))
      this.violate('disabled-acl', `${version.name} became public at ${site.name}`);
  }

  /** The first change from `oldest` on that gives this value. An expired retention is as good as none. */
  #indexOf(version, name, value, oldest) {
    const inForce = (it) =>
      name === 'retention' && Number(it.split(' ')[1]) <= this.#clock.nowMs() ? 'none' : it;
    return version.changes[name].findIndex(
      (it, index) => index >= oldest && inForce(it.value) === inForce(value),
    );
  }

  /** `rows` are those of `replication list` at `site`. */
  checkListing(site, rows) {
    for (const version of this.versionsAt(site)) {
      const row = rowOf(rows, version, site);
      if (version.maker !== 'client' && version.origin === site && row !== undefined)
        this.violate('own-deletions', `${version.name} of ${version.maker} is ${row.state} at ${site.name}`);
    }
  }

  /** Call before a lifecycle scan at `from`, and the returned function once both sites were observed after it. */
  watchExpiry(from, to, rows, canAsk) {
    const selected = this.#selected(from, rows);
    const watched = this.#selected(from, []).map((version) => ({
      version,
      source: version.copies.get(from),
      wasCurrent: this.currentAt(from, version.key) === version,
    }));
    const lackOf = (version, source) => {
      if (canAsk && isLostAt(to, version)) return this.#absence(version, from, to);
      return selected.includes(version) && this.#unsent(version, source, from, { to, rows });
    };
    return () => {
      for (const { version, source, wasCurrent } of watched) {
        const isRemoved = version.copies.get(from).seen === undefined;
        const isHidden = wasCurrent && this.currentAt(from, version.key) !== version;
        if (!(isRemoved || isHidden) || version.copies.get(to)?.isInDoubt) continue;
        const lack = lackOf(version, source);
        if (lack)
          this.violate('expiry', `${from.name} ${isRemoved ? 'removed' : 'hid'} ${version.name}: ${lack}`);
      }
    };
  }

  #unsent(version, source, from, { to, rows }) {
    const copy = version.copies.get(to);
    if (copy === undefined || copy.removedBy === 'replication') return this.#absence(version, from, to);
    const changes = this.#compare(version, source, from, { to, rows });
    return changes.find(({ site, lack }) => site === from && lack)?.lack;
  }

  /** Call when the status at `from` says that nothing waits or has failed. */
  async checkCaughtUp(from, to, rows) {
    for (const version of this.#selected(from, rows)) {
      const copy = version.copies.get(to);
      const report = (lack, promise = 'caught-up') =>
        lack && this.violate(promise, `${from.name} is caught up with ${version.name}: ${lack}`);
      if (copy?.seen !== undefined) await this.#checkCopy(version, from, { to, rows }, report);
      else if (!this.#mayStayAway(version, from, copy?.removedBy)) report(this.#absence(version, from, to));
    }
  }

  #mayStayAway(version, from, cause) {
    if (version.copies.get(from).isRequested) return false;
    return OWN_CAUSES.has(cause) || (cause === 'discard' && this.hidesDiscards);
  }

  async #checkCopy(version, from, { to, rows }, report) {
    const copy = version.copies.get(to);
    copy.isInDoubt = false;
    if (!version.isMarker && (await to.read(copy.seen)) !== version.text)
      report(`${to.name} cannot read it, or has other bytes`);
    const changes = this.#compare(version, version.copies.get(from), from, { to, rows });
    for (const { name, index, site, lack } of changes) {
      report(lack, site === version.origin ? 'caught-up' : 'failback');
      if (!lack && site === from) copy.oldest[name] = Math.max(copy.oldest[name], index);
    }
    const served = this.currentAt(to, version.key);
    if (to.ordersByArrival && this.currentAt(from, version.key) === version && served.number < version.number)
      report(`${to.name} serves ${served.name}`);
  }

  /** The versions at `site` that the rule selects, and that are not listed as excluded with their bytes. */
  #selected(site, rows) {
    const isExcluded = (row) => row?.state === 'excluded' && row.exclusion !== 'not-implemented';
    return this.versionsAt(site).filter(
      (version) => version.maker === 'client' && !isExcluded(rowOf(rows, version, site)),
    );
  }

  #absence(version, from, to) {
    const served = this.currentAt(to, version.key);
    if (!to.hasVersions && served?.number > version.number) return undefined;
    if (to.ordersByArrival && served === undefined) {
      // A marker has nothing to hide there. In a store without versions, it would also have removed older objects.
      const covers = (it) => it === version || (!to.hasVersions && it.number > version.number);
      const markers = this.#selected(from, []).filter((it) => it.isMarker && it.key === version.key);
      if (markers.some(covers)) return undefined;
    }
    return `${to.name} lacks it`;
  }

  /**
   * For each property, the change that `source` shows at `from`. It has a `lack` if `to` shows neither that change
   * nor a later one. Only tags and an ACL that `rows` name as not implemented are left out.
   */
  #compare(version, { seen, oldest }, from, { to, rows }) {
    const { seen: there, restored } = version.copies.get(to) ?? {};
    if (version.isMarker || there === undefined) return [];
    const row = rows.find(({ key, version_id: id }) => key === version.key && id === seen.id);
    const isListed = (name) =>
      row?.exclusion === 'not-implemented' && row.reason.split(/[ ,]/).includes(name);
    const leftOut = ['tags', 'acl'].filter(isListed);
    return PROPERTIES.filter((name) => !leftOut.includes(name)).flatMap((name) => {
      const isHidden = name === 'acl' && this.onceWithoutAcls.has(from);
      const index = isHidden ? oldest.acl : this.#indexOf(version, name, seen[name], oldest[name]);
      if (hasNoChange(version.changes[name][index], from, index > oldest.acl)) return [];
      // A disabled ACL shows as private, and is sent as private.
      if (there[name] === 'private' && this.onceWithoutAcls.size > 0) return [];
      const { value, site } = version.changes[name][index];
      const isThere = this.#indexOf(version, name, there[name], index) >= 0;
      // Nothing shortens a COMPLIANCE retention, and no verification weakens a lock that a restore brought back.
      const mayStay = there[name].startsWith('COMPLIANCE') || restored?.[name] === there[name];
      if (!isThere && mayStay && isStrongerLock(name, there[name], value)) return [];
      return [{ name, index, site, lack: !isThere && `${to.name} has ${name} ${there[name]}, not ${value}` }];
    });
  }
}

/** Whether what `from` shows is the result of no change, although `change` may have the same value. */
function hasNoChange(change, from, isLaterThanKnown) {
  // The ACL has not reached `from` yet, or the protection check has reported it.
  if (change === undefined) return true;
  // `from` has lost its own change together with the version, which is private now only until its ACL follows.
  return change.value === 'private' && change.site === from && isLaterThanKnown;
}

function isLostAt(site, { copies }) {
  const { seen, removedBy } = copies.get(site) ?? {};
  return seen === undefined ? removedBy === 'discard' : site.isUnreadable?.(seen) === true;
}

function isStrongerLock(name, shown, wanted) {
  if (name !== 'retention') return name === 'hold' && shown === 'ON';
  const [[mode, untilMs], [wantedMode, wantedMs = 0]] = [shown.split(' '), wanted.split(' ')];
  return Number(untilMs) >= Number(wantedMs) && (mode === 'COMPLIANCE' || wantedMode !== 'COMPLIANCE');
}

function rowOf(rows, version, site) {
  const { id } = version.copies.get(site).seen;
  return rows.find((row) => row.key === version.key && row.version_id === id);
}
