// The names of the subdirectories of a store. The state file (state-file.ts) is next to them.

export const SEGMENTS_DIRECTORY = 'segments';
export const INDEX_DIRECTORY = 'index';
