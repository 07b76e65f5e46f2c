// The features that a node announces in its member record.

export { VERSION_3_CAPABILITIES as CAPABILITIES } from './cluster-version.ts';
