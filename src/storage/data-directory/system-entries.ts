// Recognizes what a file system, a NAS or a client of a share creates in a directory that is otherwise empty.

const SYSTEM_ENTRIES = new Set([
  ...['lost+found', '.zfs', '.snapshot', '.snapshots', '.recycle'],
  // Synology, ASUSTOR and QNAP
  ...['@eadir', '@tmp', '@sharebin', '#recycle', '#snapshot'],
  ...['@recycle', '@recently-snapshot', '@transcode', '.@__thumb', '.streams'],
  // Windows and macOS
  ...['$recycle.bin', 'system volume information', 'thumbs.db', 'desktop.ini'],
  ...['.ds_store', 'network trash folder', 'temporary items'],
]);

export function isSystemEntry(name: string): boolean {
  return SYSTEM_ENTRIES.has(name.toLowerCase());
}
