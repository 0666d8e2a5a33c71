/** The other ways to start a project, which a deployment offers but never takes by itself. */

export interface OfferedCandidate {
  /** The flags of `deploy` that select the candidate, quoted for a shell. */
  readonly flags: string;
  readonly source: string;
}

/** What is wrong with the page that a server returns for `GET /`, after any redirects. */
export type PageSymptom = 'lacksAssets' | 'emptyListing' | 'notFound' | 'serverError';

/** What the master has seen of a failed deployment. It selects the corrections, and is not sent to clients. */
export interface Symptoms {
  readonly build?: {
    /** Whether the build command has failed, as opposed to a build of dependencies. */
    readonly isCommand: boolean;
    /** A clause that names the build and its run. */
    readonly summary: string;
    /** The cause, and the end of the output. */
    readonly details: string;
  };
  /** Whether the server has ended by itself before it was ready. */
  readonly hasExited?: boolean;
  readonly page?: PageSymptom | undefined;
}

export const isCandidate = (
  value: Partial<Record<keyof OfferedCandidate, unknown>> | null,
): value is OfferedCandidate => typeof value?.flags === 'string' && typeof value.source === 'string';

/** Returns the end of a message, for clients that show only text. The CLI replaces it with whole commands. */
export const describeCandidates = (candidates: readonly OfferedCandidate[]): string =>
  candidates.map(({ flags, source }) => `\nor deploy with ${flags}    (from ${source})`).join('');

/** Ends the one report of a first request that is no warning. */
export const NORMAL_FOR_API = 'which is normal for an API';
