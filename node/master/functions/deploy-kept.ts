/** Drafts a deploy that keeps the previous version's settings, variables and secrets. */

import { realpath } from 'node:fs/promises';
import { type FunctionConfig, settingsIn } from '../../../protocols/schema/function-config.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { revisionOf } from '../../../protocols/schema/runtime-revision.ts';
import { type Secret, secretNameOf } from '../../../protocols/schema/secret.ts';
import { flagNameOf } from '../../../protocols/schema/setting-kinds.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { readerOf } from '../../code/bundle/files.ts';
import { findUpload } from '../inputs/run-inputs.ts';
import { functionNameOf } from '../inputs/submission.ts';
import { keptSecrets, secretsForbidden } from './deploy-changes.ts';
import { inspectCode, readCode } from './deploy-code.ts';
import { nameOfReference } from './deploy-image.ts';
import type { DeployRequest } from './deploy-types.ts';
import type { Draft, DraftDependencies } from './draft-types.ts';
import { type Detected, detectionSettings, withKeptSettings } from './kept-settings.ts';
import { readConfigFile } from './read-config.ts';

/** The steps of an ordinary deploy. */
interface Steps {
  draftVersion(request: DeployRequest, deps: DraftDependencies): Promise<Answer<Draft>>;
  openSecrets(task: Pick<Task, 'id' | 'secrets'>, deps: DraftDependencies): Answer<readonly Secret[]>;
}

export async function draftWithKept(
  { keepsSettings: _, ...request }: DeployRequest,
  deps: DraftDependencies,
  { draftVersion, openSecrets }: Steps,
): Promise<Answer<Draft>> {
  const given = await readGiven(request, deps);
  if (!given.ok) return given;
  const { fileName, tenant } = request;
  const name =
    given.value.name ??
    (fileName === undefined ? nameOfReference(given.value.image ?? '') : functionNameOf(fileName));
  const base = name === null ? undefined : deps.stateStore.taskNamed(name, tenant);
  const finish = async (complete: DeployRequest, warnings: readonly string[]): Promise<Answer<Draft>> => {
    const draft = await draftVersion(complete, deps);
    if (!draft.ok) return draft;
    // The commit compares `previous` with the newest version, and so notices a change since the settings were read.
    return succeed({ ...draft.value, previous: base, warnings: [...draft.value.warnings, ...warnings] });
  };
  if (base === undefined) return finish(request, []);
  const kept = keptSecrets(base.secrets, { changes: given.value, secrets: request.secrets });
  if (kept.length > 0 && !request.mayKeepSecrets) return fail(secretsForbidden(base.name));
  const opened = openSecrets({ id: base.id, secrets: kept }, deps);
  if (!opened.ok) return opened;
  const detected = await detectAgain(base, deps);
  if (!detected.ok) return detected;
  const secrets = [...opened.value, ...request.secrets].sort((a, b) => (a.name < b.name ? -1 : 1));
  const lost = new Set(base.secrets.map((each) => each.name));
  for (const each of secrets) lost.delete(each.name);
  const warnings = Object.keys(given.value.environment ?? {})
    .filter((variable) => lost.has(secretNameOf(variable)))
    .map(
      (variable) => `the secret variable ${variable} is replaced by a plain one from --env or fsched.json`,
    );
  const config = withKeptSettings(base, given.value, detected.value);
  const draft = await finish({ ...request, config, secrets }, warnings);
  if (draft.ok || draft.error.code !== 'BAD_REQUEST') return draft;
  const advice = keptAdvice(base.name, config, given.value);
  return fail({ ...draft.error, message: [draft.error.message, ...advice].join('\n') });
}

/** A refusal may be about a setting that is in neither the command nor `fsched.json`. */
function keptAdvice(name: string, config: FunctionConfig, given: FunctionConfig): string[] {
  const kept = settingsIn(config).flatMap(([key, setting]) =>
    key in given || key === 'environment' ? [] : flagNameOf(setting).slice(2),
  );
  return kept.length === 0
    ? []
    : [
        `the previous version adds these settings: ${kept.join(', ')}; "fsched update ${name} --unset SETTING" removes one`,
      ];
}

/** The settings of the request, over those of the uploaded `fsched.json`. */
async function readGiven(
  { tenant, sha256, fileName, config }: DeployRequest,
  deps: DraftDependencies,
): Promise<Answer<FunctionConfig>> {
  if (config.image !== undefined || sha256 === undefined || fileName === undefined) return succeed(config);
  const file = findUpload(deps.stateStore, tenant, sha256);
  if (!file.ok) return file;
  return readCode({ tenant, sha256, fileName }, deps, async (directory) =>
    readConfigFile(readerOf(await realpath(directory)), config),
  );
}

/** No version records which of its settings were derived, so its source is inspected again. */
async function detectAgain(base: Task, deps: DraftDependencies): Promise<Answer<Detected | null>> {
  const { deployment } = base;
  if (deployment === undefined || deployment.image !== undefined) return succeed(null);
  const options = { ignoresConfigFile: false, revisionFor: () => revisionOf(base) };
  const source = { ...base, ...deployment.built?.source };
  const inspected = await inspectCode(source, detectionSettings(base), options, deps);
  return inspected.ok || inspected.error.code !== 'BAD_REQUEST' ? inspected : succeed(null);
}
