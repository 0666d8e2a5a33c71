/**
 * A runtime revision fixes how nodes run a function version, so that an upgrade does not change its behaviour.
 *
 * 1. Releases before 0.2.0.
 * 2. Release 0.2.0: handlers get Lambda's import order, logging and marshalling, and tsconfig.json applies.
 * 3. Servers and images get a writable layer, a private port and SIGTERM. Python gets a virtual environment. A
 *    Procfile is read.
 * 4. Fallbacks for code that worked at revision 2 and fails at revision 3. Servers follow the conventions of Heroku
 *    and Cloud Run, such as NODE_ENV and .profile, and a Procfile gets a build.
 */
import { supports } from './features.ts';
import { whole } from './fields.ts';

export const LATEST_REVISION = 4;
/** The revision of a version that records none, at feature level 4. From level 5 on, every version records one. */
const UNRECORDED_REVISION = 2;

export const REVISION_3_LACKS = 'NODE_ENV=production, .profile, runtime.txt or a derived build';

export const RuntimeRevision = whole({
  minimum: 1,
  maximum: LATEST_REVISION,
  description: 'The revision of the runtime behaviour. Default: unchanged, or the latest for a new function.',
});

/** The revision that introduced each behaviour. */
const SINCE = {
  lambdaConventions: 2,
  writableLayer: 3,
  privatePort: 3,
  gracefulStop: 3,
  virtualEnvironment: 3,
  procfile: 3,
  separateLayers: 3,
  makefiles: 3,
  pythonFallbacks: 4,
  layerFallbacks: 4,
  platformConventions: 4,
} as const;
type Behaviour = keyof typeof SINCE;

interface Revised {
  readonly deployment?: { readonly revision?: number } | undefined;
}

export const revisionOf = ({ deployment }: Revised): number => deployment?.revision ?? UNRECORDED_REVISION;

/** The revision of the functions that are created while the cluster is at a feature level, unless they select one. */
export function defaultRevision(featureLevel: number): number {
  if (supports(featureLevel, 'runtimeFallbacks')) return LATEST_REVISION;
  if (supports(featureLevel, 'runtimeRevisions')) return 3;
  return supports(featureLevel, 'runtimeVersions') ? UNRECORDED_REVISION : 1;
}

export const revisionHas = (revision: number, behaviour: Behaviour): boolean => revision >= SINCE[behaviour];

/** Whether a task or a dispatch has a behaviour that earlier revisions lack. */
export const hasBehaviour = (revised: Revised, behaviour: Behaviour): boolean =>
  revisionHas(revisionOf(revised), behaviour);
