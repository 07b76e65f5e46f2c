// What records count against a quota.

import type { ObjectRecord } from '../../contracts/records.ts';
import type { Usage } from '../../contracts/usage.ts';

/** An amount of the resources that quotas limit. In a difference, its members can be negative. */
export interface Charge {
  /** Of objects, versions and parts, and of the records that snapshots retain. */
  readonly bytes: number;
  /** Current objects and older versions. */
  readonly objects: number;
  readonly markersAndUploads: number;
}

export const NO_CHARGE: Charge = { bytes: 0, objects: 0, markersAndUploads: 0 };
export const UPLOAD_CHARGE: Charge = { bytes: 0, objects: 0, markersAndUploads: 1 };

export function objectCharge({ size, deleteMarker }: Pick<ObjectRecord, 'size' | 'deleteMarker'>): Charge {
  return deleteMarker === true
    ? { bytes: 0, objects: 0, markersAndUploads: 1 }
    : { bytes: size, objects: 1, markersAndUploads: 0 };
}

export function partCharge(bytes: number): Charge {
  return { bytes, objects: 0, markersAndUploads: 0 };
}

export function bucketCharge(usage: Usage): Charge {
  return {
    bytes: usage.bytes + usage.versionBytes + usage.partBytes + usage.snapshotBytes,
    objects: usage.objects + usage.versions,
    markersAndUploads: usage.deleteMarkers + usage.uploads,
  };
}

export function plus(one: Charge, other: Charge): Charge {
  return {
    bytes: one.bytes + other.bytes,
    objects: one.objects + other.objects,
    markersAndUploads: one.markersAndUploads + other.markersAndUploads,
  };
}

export function minus(one: Charge, other: Charge): Charge {
  return {
    bytes: one.bytes - other.bytes,
    objects: one.objects - other.objects,
    markersAndUploads: one.markersAndUploads - other.markersAndUploads,
  };
}

/** Replaces the negative members by zero. */
export function positivePart({ bytes, objects, markersAndUploads }: Charge): Charge {
  return {
    bytes: Math.max(0, bytes),
    objects: Math.max(0, objects),
    markersAndUploads: Math.max(0, markersAndUploads),
  };
}
