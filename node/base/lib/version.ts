import manifest from '../../../package.json' with { type: 'json' };

/** The version of this program, which each node announces to its peers together with its capacity. */
export const VERSION: string = manifest.version;
