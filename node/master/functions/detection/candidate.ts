/** The ways in which a project could be started, their order, and the choice among them. Pure. */

import type { Handler, Runtime } from '../../../../protocols/schema/function.ts';
import type { FunctionConfig } from '../../../../protocols/schema/function-config.ts';
import { shellQuoted } from '../../../base/lib/shell-quote.ts';
import type { Choice } from '../../../code/plans/finding.ts';
import type { Remark } from '../../../code/plans/remark.ts';

/** The kinds of evidence in their order of precedence, each with the name that users see. */
export const EVIDENCE = {
  /** A flag, or fsched.json. */
  given: 'given',
  previous: 'previous',
  /** A function that has Lambda's conventions. A start script or a Procfile beside it is for local development. */
  lambda: 'convention',
  procfile: 'declared',
  /** The bundle has one program, and nothing else. */
  onlyFile: 'convention',
  /** A Dockerfile beside source code whose start is unclear. */
  decidingDockerfile: 'declared',
  startScript: 'declared',
  convention: 'convention',
  scan: 'scan',
  /** A server that may be a tool beside the application. */
  secondary: 'scan',
  /** A function that only its name or its parameter suggests. */
  looseHandler: 'scan',
  /** It needs a builder on the client's machine, and deploy commands rely on the source code being preferred. */
  dockerfile: 'declared',
  /** A console script or another program that may not be a server at all. */
  fallback: 'fallback',
  /** Fetch handlers. Deploy commands rely on every kind above being preferred. */
  fetch: 'convention',
  /** This kind is only offered, and never affects the choice. */
  otherStart: 'fallback',
} as const;
export type Evidence = keyof typeof EVIDENCE;
const ORDER = Object.keys(EVIDENCE);

export const KINDS = ['handler', 'program', 'server', 'workers', 'site', 'image', 'fetch'] as const;
export type Kind = (typeof KINDS)[number];

/** The settings that select what to start, each with its flag. */
const START_FLAGS = {
  handler: '--handler',
  entry: '--entry',
  command: '--command',
  args: '--args',
  serve: '--serve',
  port: '--port',
  event_path: '--event-path',
  static: '--static',
  static_fallback: '--static-fallback',
  fetch: '--fetch',
} as const;
export const START_KEYS = Object.keys(START_FLAGS) as (keyof typeof START_FLAGS)[];
export type StartSettings = Pick<FunctionConfig, keyof typeof START_FLAGS>;

/** What a version starts, as its task stores it. */
export interface Start {
  readonly handler: Handler | null;
  readonly entry: string;
  readonly command: string;
  /** The runtimes whose dependencies may be declared. Default: the one that `command` starts. */
  readonly runtimes?: readonly Runtime[];
  readonly warnings?: readonly string[];
}

export interface Candidate {
  readonly kind: Kind;
  readonly evidence: Evidence;
  /** The file or setting that it follows from. */
  readonly source: string;
  readonly settings: StartSettings;
  /** Present if settings do not express the start exactly, as for a handler beside a `bootstrap`. */
  readonly start?: Start;
  /** Further flags that a user needs to select it. */
  readonly flags?: readonly string[];
  readonly builds?: readonly Choice[];
  readonly remarks?: readonly Remark[];
  /** Why it is only offered to the user. */
  readonly doubt?: string | undefined;
  /** Whether the only doubt is that the code has other handlers too. */
  readonly isOneOfSeveral?: true;
  /** Whether it is another platform's function, which may be a job. As a handler, it would run for every request. */
  readonly isOfPlatform?: true;
}

/** Orders candidates, best first. Those with a doubt come last, and equals keep their order. */
export function ranked(candidates: readonly Candidate[]): Candidate[] {
  const rankOf = ({ evidence, doubt }: Candidate): number =>
    ORDER.indexOf(evidence) + (doubt === undefined ? 0 : ORDER.length);
  return candidates.toSorted((a, b) => rankOf(a) - rankOf(b));
}

export const isOffer = ({ evidence }: Candidate): boolean => evidence === 'otherStart';

/** Returns the winner of ranked candidates. There is none if all are doubtful, and several if servers tie. */
export function leadersOf(candidates: readonly Candidate[]): Candidate[] {
  const [first, ...others] = candidates.filter(({ doubt }) => doubt === undefined);
  if (first?.kind !== 'server') return first === undefined ? [] : [first];
  return [first, ...others.filter(({ kind, evidence }) => kind === 'server' && evidence === first.evidence)];
}

export const buildCommandOf = ({ builds = [] }: Pick<Candidate, 'builds'>): string =>
  builds.map(({ command }) => command).join(' && ');

/** The flags of `fsched deploy` that select a candidate, quoted for a shell. */
export function flagsOf(candidate: Pick<Candidate, 'settings' | 'flags' | 'builds'>): string {
  const { settings, flags = [] } = candidate;
  const build = buildCommandOf(candidate);
  const given = START_KEYS.flatMap((key) =>
    settings[key] === undefined ? [] : [START_FLAGS[key], String(settings[key])],
  );
  return [...(build === '' ? [] : ['--build', build]), ...given, ...flags].map(shellQuoted).join(' ');
}

export const startSettingsOf = (config: FunctionConfig): StartSettings =>
  Object.fromEntries(START_KEYS.flatMap((key) => (config[key] === undefined ? [] : [[key, config[key]]])));

/** The kind of function that settings select, if any. */
export function kindOf(settings: StartSettings): Kind | undefined {
  if (settings.fetch !== undefined) return 'fetch';
  if (settings.static !== undefined) return 'site';
  if (settings.serve !== undefined) return 'server';
  if (settings.handler !== undefined) return 'handler';
  return (settings.entry ?? settings.command ?? settings.args) === undefined ? undefined : 'program';
}
