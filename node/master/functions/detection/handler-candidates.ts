/** The candidates that run once per call: a Lambda bootstrap, a handler, or a bundle's only file. */

import type { Handler } from '../../../../protocols/schema/function.ts';
import { isOfAzure } from '../../../code/plans/foreign-functions.ts';
import type { Project } from '../../../code/plans/project.ts';
import { scanHandlers } from '../../../code/runtimes/detect.ts';
import { isLambdaBootstrap, weighHandler } from '../../../code/runtimes/handler-evidence.ts';
import { detectBootstrap } from '../../../code/runtimes/provided/detect.ts';
import { RUNTIMES } from '../../../code/runtimes/registry.ts';
import { findOnlyProgram } from '../find-start.ts';
import type { Candidate } from './candidate.ts';

const MAX_HANDLERS = 10;
const OTHER_KINDS =
  'to run a plain program instead, name its file with --entry; for a web server, give its command with --serve; for a function of a Request, name its file with --fetch';
const ONE_OF_SEVERAL = { doubt: 'it is one of several handlers', isOneOfSeveral: true } as const;

export interface Found {
  readonly candidates: readonly Candidate[];
  /** Why none of them can be chosen. */
  readonly problem?: string | undefined;
}

export async function handlerCandidate(project: Project, handler: Handler): Promise<Candidate> {
  const { isConventional, doubt } = await weighHandler(project.files, handler);
  return {
    kind: 'handler',
    evidence: isConventional ? 'lambda' : 'looseHandler',
    source: handler.file,
    settings: { handler: `${handler.file}:${handler.name}` },
    start: { handler, entry: handler.file, command: RUNTIMES[handler.runtime].command },
    doubt: isOfAzure(project, handler.file) ? 'it is an Azure Function' : doubt,
  };
}

/** @param mayBeBootstrap false if the settings select a language runtime, which on Lambda ignores a `bootstrap` */
export async function handlerCandidates(project: Project, mayBeBootstrap: boolean): Promise<Found> {
  const { files } = project;
  const bootstrap = mayBeBootstrap ? await detectBootstrap(files, null) : null;
  if (bootstrap?.ok === false) return { candidates: [], problem: bootstrap.error };
  if (bootstrap?.value) {
    const { file } = bootstrap.value.handler;
    const candidate: Candidate = {
      kind: 'handler',
      evidence: (await isLambdaBootstrap(files, file)) ? 'lambda' : 'looseHandler',
      source: file,
      settings: {},
      flags: ['--handler', bootstrap.value.handler.name],
      start: { ...bootstrap.value, entry: file, command: RUNTIMES.provided.command },
    };
    return { candidates: [candidate] };
  }
  const { handlers, failure } = await scanHandlers(files);
  const candidates: Candidate[] = [];
  for (const handler of handlers.slice(0, MAX_HANDLERS)) {
    const candidate = await handlerCandidate(project, handler);
    candidates.push(
      failure && candidate.doubt === undefined ? { ...candidate, ...ONE_OF_SEVERAL } : candidate,
    );
  }
  if (failure?.code !== 'NONE') return { candidates, problem: failure?.message };
  const start = await findOnlyProgram(files);
  if (start === null) return { candidates, problem: `${failure.message}; ${OTHER_KINDS}` };
  const settings = { entry: start.entry };
  return { candidates: [{ kind: 'program', evidence: 'onlyFile', source: start.entry, settings, start }] };
}
