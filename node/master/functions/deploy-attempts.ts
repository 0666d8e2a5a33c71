/**
 * Prepares a version, and decides what follows a failure. A second attempt follows only a failed build that the server
 * cannot need, or a server on another port than $PORT. No release command runs twice.
 */

import { realpath } from 'node:fs/promises';
import { type Answer, succeed, withHeadline } from '../../../protocols/schema/outcome.ts';
import { readerOf } from '../../code/bundle/files.ts';
import { decodeText } from '../../code/bundle/text.ts';
import { DOCKERFILES, whyNotDockerfile } from '../../code/plans/dockerfile.ts';
import { lackingLibrary, lackingVariable } from '../../code/plans/remedies.ts';
import { readCode } from './deploy-code.ts';
import { draftComplete, draftVersion } from './deploy-draft.ts';
import { withRemedies } from './deploy-remedies.ts';
import type { Prepared, VersionRequest } from './deploy-types.ts';
import type { Draft, DraftDependencies } from './draft-types.ts';
import { portToTry } from './found-port.ts';

/** Builds, releases and loads a draft. */
type Attempt = (draft: Draft) => Promise<Answer<Prepared>>;

const MAX_DOCKERFILE_BYTES = 256 * 1024;

export async function prepareVersion(
  request: VersionRequest,
  attempt: Attempt,
  deps: DraftDependencies,
): Promise<Answer<Prepared>> {
  const drafted = await draftVersion(request, deps);
  if (!drafted.ok) return drafted;
  const draft = drafted.value;
  const result = await withRemedies(
    await attemptWithOptionalBuild(request, draft, (each) => attemptWithPort(each, attempt, deps), deps),
    draft,
    deps,
  );
  if (result.ok || !['UNPROCESSABLE', 'BAD_REQUEST'].includes(result.error.code)) return result;
  const { reason, ...unexplained } = result.error;
  const library = lackingLibrary(unexplained.message);
  if (library !== undefined)
    return withHeadline(result.error, [
      `the compiler lacks ${library}: install its development package on the nodes, or deploy an image`,
    ]);
  const given = (draft.task.environment ?? []).map(({ name }) => name);
  const variable = unexplained.symptoms?.hasExited ? lackingVariable(unexplained.message, given) : undefined;
  const needs = variable ? [`it seems to need ${variable}: set that with --env or --secret-env`] : [];
  // The CLI builds the Dockerfile after a failure that has a reason.
  const unused = reason === 'START_FAILED' ? await whyDockerfileIsUnused(draft, deps) : null;
  return unused === null ? withHeadline(result.error, needs) : withHeadline(unexplained, [unused]);
}

async function attemptWithPort(
  draft: Draft,
  attempt: Attempt,
  { random }: DraftDependencies,
): Promise<Answer<Prepared>> {
  const first = await attempt(draft);
  if (first.ok || first.error.reason !== 'START_FAILED') return first;
  const foundPort = portToTry(draft.task, first.error.message);
  // Deploy commands rely on the CLI building a new function's Dockerfile after its derived commands have failed.
  const hasDockerfile = draft.guess?.others.some(({ flags }) => flags.startsWith('--dockerfile '));
  if (foundPort === undefined || (hasDockerfile && draft.previous === undefined)) return first;
  const text = `the server ignores $PORT, so its only port, ${foundPort}, gets the requests`;
  const task = { ...draft.task, id: random.id() };
  return attempt({ ...draft, task, foundPort, remarks: [...draft.remarks, { text }] });
}

async function attemptWithOptionalBuild(
  request: VersionRequest,
  draft: Draft,
  attempt: Attempt,
  deps: DraftDependencies,
): Promise<Answer<Prepared>> {
  const { task, previous, pendingBuild, secrets } = draft;
  const first = await attempt(draft);
  if (first.ok || first.error.reason !== 'BUILD_FAILED' || !pendingBuild?.isOptional) return first;
  if (previous?.settings?.build !== undefined || 'changes' in request) return first;
  // The draft already has the settings of the project's files and of the previous version.
  const { build: _build, ...config } = pendingBuild.config;
  const unbuilt = await draftComplete(
    { ...request, config, secrets, ignoresConfigFile: true, ...(task.untrusted && { untrusted: true }) },
    { ...draft, given: task.given },
    deps,
  );
  if (!unbuilt.ok) return first;
  const failed = first.error.symptoms?.build?.summary ?? 'the build failed';
  const text = `${failed} and is left out, because the server's code uses no file that it could make`;
  const remarks = [{ text }, ...draft.remarks, ...unbuilt.value.remarks];
  const second = await attempt({ ...unbuilt.value, remarks, guess: draft.guess });
  return second.ok ? second : withHeadline(second.error, [`${failed} too, and was left out`]);
}

async function whyDockerfileIsUnused({ task, previous, derived = [] }: Draft, deps: DraftDependencies) {
  if (previous !== undefined || derived.length === 0) return null;
  const variables = (task.environment ?? []).map(({ name }) => name);
  const read = await readCode(task, deps, async (directory) => {
    const files = readerOf(await realpath(directory));
    for (const name of DOCKERFILES) {
      const bytes = await files.read(name, MAX_DOCKERFILE_BYTES);
      if (bytes === null) continue;
      const why = whyNotDockerfile({ name, text: decodeText(bytes) }, derived, variables);
      return succeed(why && `${name} was not used; ${why}`);
    }
    return succeed(null);
  });
  return read.ok ? read.value : null;
}
