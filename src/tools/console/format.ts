// Formats numbers and times in the locale of the browser.

const UNITS = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

export function bytesText(bytes: number): string {
  const power = bytes < 1 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log2(bytes) / 10));
  const value = bytes / 1024 ** power;
  if (power === 0 && Math.round(value) === 1) return '1 byte';
  return `${value.toFixed(power === 0 || value >= 100 ? 0 : 1)} ${UNITS[power] ?? ''}`;
}

export function rateText(perSecond: number): string {
  return `${perSecond.toFixed(perSecond > 0 && perSecond < 100 ? 1 : 0)}/s`;
}

export function percentText(done: number, all: number): string {
  return all === 0 ? '0 %' : `${Math.min(100, Math.floor((100 * done) / all))} %`;
}

export function countText(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString()} ${count === 1 ? one : many}`;
}

/**
 * Invisible characters in a name. Some reverse the text direction, so that `gpj.exe` looks like a picture.
 */
const UNSEEN = /[\p{Cc}\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu;

export function nameText(name: string): string {
  return name.replace(UNSEEN, '\ufffd');
}

export function timeText(iso: string): string {
  const time = new Date(iso);
  return Number.isNaN(time.getTime())
    ? 'never'
    : time.toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' });
}

export function dayText(iso: string): string {
  const time = new Date(iso);
  return Number.isNaN(time.getTime())
    ? 'unknown'
    : time.toLocaleDateString(undefined, { dateStyle: 'medium' });
}

export function clockText(timeMs: number): string {
  return new Date(timeMs).toLocaleTimeString(undefined, { hour: '2-digit', minute: '2-digit' });
}

export function spanText(seconds: number): string {
  if (seconds < 90) return `${Math.ceil(seconds)} s`;
  return seconds < 5400 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`;
}

/** The buckets that a key or user may use, and how. */
export function scopeText({
  buckets,
  read_only: readOnly,
}: {
  readonly buckets: readonly string[];
  readonly read_only: boolean;
}): string {
  const isAll = buckets.length === 0 || buckets.includes('*');
  return `${readOnly ? 'read-only' : 'read-write'} in ${isAll ? 'all buckets' : nameText(buckets.join(', '))}`;
}

export function indentedJson(text: string): string {
  return text === '' ? '' : JSON.stringify(JSON.parse(text), undefined, 2);
}
