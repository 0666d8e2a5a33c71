/**
 * A runtime revision fixes how nodes run a stored version. Every deploy gets the latest; the others are frozen.
 *
 * 1. Releases before 0.2.0.
 * 2. Release 0.2.0: handlers get Lambda's import order, logging and marshalling, and tsconfig.json applies.
 * 3. Servers and images get a writable layer, a private port and SIGTERM. Python gets a virtual environment. A
 *    Procfile is read.
 * 4. Fallbacks for code that worked at revision 2 and fails at revision 3. Servers follow the conventions of Heroku
 *    and Cloud Run, such as NODE_ENV and .profile, and a Procfile gets a build.
 */
import { whole } from './fields.ts';

export const LATEST_REVISION = 4;
/** The revision of an uploaded program, which records none. */
const UNRECORDED_REVISION = 2;

export const RuntimeRevision = whole({
  minimum: 1,
  maximum: LATEST_REVISION,
  description: `The revision of the runtime behaviour. A deploy gets ${LATEST_REVISION}. An update or a rollback keeps it.`,
});

/** The revision that introduced each behaviour. */
const SINCE = {
  lambdaConventions: 2,
  writableLayer: 3,
  privatePort: 3,
  gracefulStop: 3,
  virtualEnvironment: 3,
  pythonFallbacks: 4,
  layerFallbacks: 4,
  platformConventions: 4,
} as const;
type Behaviour = keyof typeof SINCE;

interface Revised {
  readonly deployment?: { readonly revision?: number } | undefined;
}

export const revisionOf = ({ deployment }: Revised): number => deployment?.revision ?? UNRECORDED_REVISION;

export const revisionHas = (revision: number, behaviour: Behaviour): boolean => revision >= SINCE[behaviour];

/** Whether a task or a dispatch has a behaviour that earlier revisions lack. */
export const hasBehaviour = (revised: Revised, behaviour: Behaviour): boolean =>
  revisionHas(revisionOf(revised), behaviour);
