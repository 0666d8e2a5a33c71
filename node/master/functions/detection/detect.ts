/** Chooses what a deployment starts from one ranked list of candidates, and completes its settings with that choice. */

import { CONFIG_FILE, type FunctionConfig, PROCFILE } from '../../../../protocols/schema/function-config.ts';
import { type ApiFailure, fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import type { BundleFiles } from '../../../code/bundle/types.ts';
import { Project } from '../../../code/plans/project.ts';
import { remarksOf, warningsOf } from '../../../code/plans/remark.ts';
import { fetchBuildOf } from '../../../code/platforms/find.ts';
import type { Derived } from '../deploy-types.ts';
import {
  besideProcfile,
  type Configured,
  MAX_PROCFILE_BYTES,
  unusedProcfile,
  withProcfile,
} from '../procfile.ts';
import { type Candidate, isOffer, kindOf, leadersOf, type Start, startSettingsOf } from './candidate.ts';
import { remarksForCopy, withCandidate } from './derive-config.ts';
import { choiceWarnings, isOriginOf, refusalOf } from './explain.ts';
import { gather, needsServer, prefersProcfile, type Subject } from './gather.ts';
import type { Found } from './handler-candidates.ts';
import { type Previous, returnWarnings, withPreviousFirst } from './previous-start.ts';

export interface DetectOptions {
  /** The settings of the request, without those of fsched.json. */
  readonly overrides: FunctionConfig;
  /**
   * `source` is an upload. `built` is the result of its build command, whose Procfile has been read. `stored` is the
   * code of an update, whose settings are complete unless it is a handler.
   */
  readonly stage: 'source' | 'built' | 'stored';
  readonly previous?: Previous | undefined;
}

export interface Detection extends Configured {
  /** Best first. */
  readonly candidates: readonly Candidate[];
  /** Absent if only the result of the given build command can show what to start. */
  readonly chosen?: Candidate | undefined;
  /** A handler or program that was found, and that `config` does not name. */
  readonly start?: Start | undefined;
  /** The settings that detection will add after the given build command, to judge by the source. */
  readonly expected?: readonly Derived[];
}

/** A handler that seems to be something else is still tried, if the code offers nothing else. */
function isLastResort({ candidates: [only, ...others], problem }: Found, previous?: Previous): boolean {
  const runtime = previous?.task.deployment?.handler?.runtime;
  return (
    only?.kind === 'handler' &&
    !only.isOfPlatform &&
    others.every(isOffer) &&
    problem === undefined &&
    runtime !== 'http'
  );
}

/** The project with those settings that do not name its start. */
function subjectOf(files: BundleFiles, settings: FunctionConfig, bytes: Uint8Array | null): Subject {
  const {
    handler: _h,
    entry: _e,
    command: _c,
    args: _a,
    serve: _s,
    static: _d,
    fetch: _f,
    ...config
  } = settings;
  const procfile = bytes && withProcfile(config, bytes);
  return { project: new Project(files, config.environment), config, procfile };
}

function formerCodeIn({ paths }: BundleFiles, previous: Previous | undefined): string | undefined {
  const { entry = '', deployment } = previous?.task ?? {};
  return deployment?.handler?.site === undefined && /\.[cm]?js$/.test(entry) && paths.includes(entry)
    ? entry
    : undefined;
}

function givenIn(config: FunctionConfig, source: string): Candidate[] {
  const kind = kindOf(config);
  return kind === undefined ? [] : [{ kind, evidence: 'given', source, settings: startSettingsOf(config) }];
}

/** Returns the ranked candidates of a new function, whose settings are those of its fsched.json. */
export async function candidatesOf(files: BundleFiles, config: FunctionConfig): Promise<Candidate[]> {
  const subject = subjectOf(files, config, await files.read(PROCFILE, MAX_PROCFILE_BYTES + 1));
  return [...givenIn(config, CONFIG_FILE), ...(await gather(subject, false)).candidates];
}

/** @param config the settings of the request, over those of fsched.json */
export async function detect(
  files: BundleFiles,
  config: FunctionConfig,
  { overrides, stage, previous }: DetectOptions,
): Promise<Outcome<Detection, string | ApiFailure>> {
  const bytes = stage === 'source' ? await files.read(PROCFILE, MAX_PROCFILE_BYTES + 1) : null;
  const plain: Configured = { config, remarks: [], derived: [] };
  const subject = subjectOf(files, config, bytes);
  const { procfile } = subject;
  const [given] = givenIn(config, kindOf(overrides) === undefined ? CONFIG_FILE : 'a flag');
  if (given !== undefined) {
    // The given build is for the given start. Another candidate needs its own.
    const { build: _build, ...unbuilt } = subject.config;
    const others =
      stage === 'source' ? (await gather({ ...subject, config: unbuilt }, false)).candidates : [];
    const beside = bytes === null ? plain : besideProcfile(config, bytes);
    // A platform's file names its build as well.
    const builds =
      config.fetch && stage === 'source' ? await fetchBuildOf(subject.project, config.fetch) : [];
    const read =
      builds.length === 0 ? beside : await withCandidate(subject.project, beside, { ...given, builds });
    const isCopied = others.some((each) => isOriginOf(each, given));
    const remarks = isCopied ? await remarksForCopy(subject.project, config, others) : [];
    return succeed({
      ...read,
      remarks: [...read.remarks, ...remarks],
      chosen: given,
      candidates: [given, ...others],
    });
  }
  const found = await gather({ ...subject, formerCode: formerCodeIn(files, previous) }, stage === 'stored');
  const candidates = previous
    ? await withPreviousFirst(subject, found.candidates, previous)
    : found.candidates;
  const [first] = candidates;
  const isFixed = first !== undefined && candidates !== found.candidates;
  const leaders = isFixed
    ? leadersOf([first])
    : isLastResort(found, previous)
      ? candidates.slice(0, 1)
      : leadersOf(candidates);
  const chosen = leaders.length === 1 && leaders[0]?.kind !== 'image' ? leaders[0] : undefined;

  const skipsProcfile = chosen?.kind === 'handler' && !prefersProcfile(config);
  const reason = `the code has the handler ${chosen?.settings.handler ?? chosen?.source}`;
  const base =
    procfile === null ? succeed(plain) : skipsProcfile ? succeed(unusedProcfile(config, reason)) : procfile;
  if (!base.ok) return base;

  // A given build command may make the handler.
  const awaitsBuild = config.build !== undefined && stage !== 'built';
  const hasOnlyWorkers = stage === 'stored' && config.scale !== undefined;
  if (chosen === undefined)
    return awaitsBuild || hasOnlyWorkers
      ? succeed({ ...base.value, candidates })
      : fail(
          await refusalOf(subject.project, { ...found, candidates }, leaders, warningsOf(base.value.remarks)),
        );
  const applied = await withCandidate(subject.project, base.value, chosen);
  // A site stays a site, and its build stores only that directory.
  const isKeptSite = chosen.evidence === 'previous' && chosen.kind === 'site';
  if (awaitsBuild && chosen.evidence !== 'procfile' && !isKeptSite && !needsServer(config)) {
    const expected = applied.derived.filter((each) => !base.value.derived.includes(each));
    return succeed({ ...base.value, candidates, start: chosen.start, expected });
  }
  const ofChoice = [
    ...returnWarnings(chosen, candidates, previous),
    ...choiceWarnings(chosen, candidates, found.candidates[0]),
  ];
  const remarks = [...applied.remarks, ...remarksOf(ofChoice)];
  return succeed({ ...applied, remarks, candidates, chosen, start: chosen.start });
}
