/**
 * The first step of a deployment: works out the future version from a request, and validates it. It changes nothing.
 */

import { supports } from '../../../protocols/schema/features.ts';
import { isHostLabel } from '../../../protocols/schema/function-url.ts';
import { type Answer, badRequest, fail, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { type Secret, secretNameOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../protocols/schema/tenant.ts';
import { findUsed, usedNames } from '../../cluster/state/stored-secrets.ts';
import { volumeAdvice } from '../../code/images/volume-advice.ts';
import { remarksOf, textsWith, withLines } from '../../code/plans/remark.ts';
import { withTrust } from '../access/trusted-code.ts';
import { checkSecrets } from '../access/used-secrets.ts';
import { destinationProblem } from '../async-events/check-destinations.ts';
import {
  changesBuild,
  changesStart,
  droppedSince,
  inheritedLambdaMetadata,
  isNamed,
  keptSecrets,
  needlessRemovals,
  patchConfig,
  secretsForbidden,
  stoppedWorkers,
  withoutShadowed,
} from './deploy-changes.ts';
import { type FoundImage, findImage, imageFields } from './deploy-image.ts';
import { completeRequest } from './deploy-kept.ts';
import { baseOf, revisionWarnings, withRevision } from './deploy-revision.ts';
import type { Code, DeployRequest, UpdateRequest, VersionRequest } from './deploy-types.ts';
import { withVolumes } from './deploy-volumes.ts';
import type { Draft, DraftDependencies, Sketch } from './draft-types.ts';
import { givenAfter, partOfSecret, recordOf } from './kept-settings.ts';
import { lostMounts, lostVolumes } from './lost-volumes.ts';
import { findCode, findPromoted } from './promotion.ts';
import { checkSettings } from './read-config.ts';
import { serverSettingsProblem } from './server-settings.ts';
import { sketchCode } from './sketch-code.ts';
import { checkRollback, checkUsedSecrets, openSecrets, usesAfterRollback } from './version-secrets.ts';

export async function draftVersion(request: VersionRequest, deps: DraftDependencies): Promise<Answer<Draft>> {
  if ('changes' in request) {
    const previous = deps.stateStore.taskNamed(request.name, request.tenant);
    const base = baseOf(request, request.name, deps.stateStore);
    return draftComplete(request, { previous, kept: [], given: givenAfter(request, base, previous) }, deps);
  }
  const completed = await completeRequest(request, deps);
  if (!completed.ok) return completed;
  const { kept } = completed.value;
  const draft = await draftComplete(completed.value.request, completed.value, deps);
  if (draft.ok || draft.error.code !== 'BAD_REQUEST' || kept.length === 0) return draft;
  // The refusal may be about a setting that is in neither the command nor a file.
  const line = `kept from the previous version: ${kept.join(', ')}; --unset SETTING removes one`;
  return fail({ ...draft.error, message: withLines(draft.error.message, [line]) });
}

/** What a new version has from the newest one. The commit fails if that has changed meanwhile. */
interface Inheritance extends Pick<Draft, 'previous' | 'kept'> {
  /** Absent if an update starts from a version that has no such record. */
  readonly given: readonly string[] | undefined;
}

/** Drafts a request to which nothing more is added. */
export async function draftComplete(
  request: VersionRequest,
  { previous, kept, given }: Inheritance,
  deps: DraftDependencies,
): Promise<Answer<Draft>> {
  const sketch = await ('changes' in request
    ? fromStored(request, previous, deps)
    : fromUpload(request, deps));
  if (!sketch.ok) return sketch;
  const { remarks } = sketch.value;
  const usable = checkUsedSecrets(sketch.value.task, request, kept, deps);
  if (!usable.ok) return usable;
  // A stored secret replaces the function's own of that name, which would otherwise outlast every rotation.
  const used = usedNames(sketch.value.task).map(secretNameOf);
  const replacedParts = used.map((name) => partOfSecret({ name }));
  const secrets = sketch.value.secrets.filter(({ name }) => !used.includes(name));
  const own = withoutShadowed(withRevision(sketch.value.task, request, deps.stateStore), secrets);
  const { given: _ofBase, ...amended } = request.amend?.(own) ?? own;
  const detaches =
    'changes' in request ? request.changes.volumes === null : request.removed?.includes('volumes');
  const mounted = withVolumes(amended, previous, detaches === true);
  if (!mounted.ok) return badRequest(mounted.error);
  // An update carries the mark of its base. A rollback may also take the secrets of the newest version.
  const hasStoredSecrets = 'changes' in request && previous !== undefined && previous.secrets.length > 0;
  const marked = withTrust(mounted.value, [request, own, hasStoredSecrets ? previous : undefined], deps);
  if (!marked.ok) return marked;
  const isRecorded = given !== undefined && supports(deps.stateStore.featureLevel, 'keptSettings');
  const task: Task = {
    ...marked.value,
    ...(isRecorded && { given: recordOf(given, marked.value, secrets) }),
  };
  const valid = validate(task, secrets, deps);
  if (!valid.ok) return valid;
  const [moved] = 'keepsMounts' in request ? lostMounts(previous, task) : [];
  if (moved !== undefined)
    return badRequest(`${moved}; nothing was changed: use "fsched update", which can confirm this`);
  const lost = lostVolumes(previous, task, secrets);
  const uncovered = volumeAdvice(sketch.value.newImage?.volumes ?? [], task);
  // An update drops only the settings that the request names.
  const replaced = 'changes' in request && request.from === undefined ? undefined : previous;
  const keepsVolumes = amended.settings?.volumes === undefined && task.settings?.volumes !== undefined;
  const warnings = [
    ...lost,
    ...uncovered,
    ...revisionWarnings(previous, task),
    ...stoppedWorkers(replaced, task),
  ];
  return succeed({
    ...sketch.value,
    task,
    secrets,
    previous,
    dropped: droppedSince(replaced, task, secrets, sketch.value.pendingBuild?.expected),
    kept: [...kept.filter((part) => !replacedParts.includes(part)), ...(keepsVolumes ? ['volumes'] : [])],
    lostVolumes: previous === undefined ? uncovered : lost,
    remarks: [...remarks, ...remarksOf(warnings)],
  });
}

async function fromUpload(request: DeployRequest, deps: DraftDependencies): Promise<Answer<Sketch>> {
  const { tenant, sha256, fileName, config, secrets, untrusted, ignoresConfigFile = false } = request;
  const code = sha256 !== undefined && fileName !== undefined ? { sha256, fileName } : undefined;
  const promoted =
    request.promoted === undefined ? undefined : findPromoted(request.promoted, deps.stateStore);
  if (promoted?.ok === false) return promoted;
  if (promoted && (config.image === undefined) !== (promoted.value.deployment?.image === undefined))
    return badRequest('only one of the two stages runs an image, so there is nothing to promote');
  if (promoted?.value.deployment?.image) {
    const own = { ...request, config: { ...config, image: promoted.value.settings?.image ?? '' } };
    return sketchImage(own, storedImage(promoted.value, promoted.value.deployment.image), deps);
  }
  if (config.image !== undefined) return fromImage(request, config.image, code, deps);
  if (code === undefined)
    return badRequest('give the uploaded code as "sha256" and "file_name", or an "image"');
  const file = findCode(request, code.sha256, deps.stateStore);
  if (!file.ok) return file;
  const stored = { ...file.value, fileName: code.fileName };
  return sketchCode({ tenant, config, secrets, untrusted }, stored, { ignoresConfigFile }, deps);
}

async function fromImage(
  request: Pick<DeployRequest, 'tenant' | 'config' | 'secrets'>,
  setting: string,
  code: Code | undefined,
  deps: DraftDependencies,
): Promise<Answer<Sketch>> {
  const found = await findImage(request.tenant, setting, code, deps);
  if (!found.ok) return found;
  const sketch = sketchImage(request, found.value, deps);
  return sketch.ok ? succeed({ ...sketch.value, newImage: found.value }) : sketch;
}

function sketchImage(
  { tenant, config, secrets }: Pick<DeployRequest, 'tenant' | 'config' | 'secrets'>,
  found: FoundImage,
  { random, clock }: DraftDependencies,
): Answer<Sketch> {
  const fields = imageFields(found, config);
  if (!fields.ok) return fields;
  const task: Task = {
    id: random.id(),
    ...fields.value,
    secrets: [],
    createdAtMs: clock.nowMs(),
    ...(tenant !== DEFAULT_TENANT && { tenant }),
  };
  return succeed({ task, secrets, declared: null, inherited: null, remarks: remarksOf(found.warnings) });
}

/**
 * Applies an update to an image version. The image is resolved again only if the update names an image, so other
 * updates work while the registry is down.
 */
async function updateImage(
  base: Task,
  { code, changes }: UpdateRequest,
  request: Pick<DeployRequest, 'tenant' | 'config' | 'secrets'>,
  deps: DraftDependencies,
): Promise<Answer<Sketch>> {
  const image = base.deployment?.image;
  if (request.config.image === undefined)
    return badRequest(`${base.name} is an image: deploy code to replace it`);
  if (image === undefined || (changes.image ?? code) !== undefined)
    return fromImage(request, request.config.image, code, deps);
  return sketchImage(request, storedImage(base, image), deps);
}

const storedImage = ({ sha256, size, fileName, name }: Task, image: FoundImage['image']): FoundImage => ({
  image,
  file: { sha256, size, fileName },
  defaultName: name,
  manifest: null,
  warnings: [],
});

async function fromStored(
  request: UpdateRequest,
  newest: Task | undefined,
  deps: DraftDependencies,
): Promise<Answer<Sketch>> {
  const { tenant, name, from, code, changes } = request;
  if (newest === undefined) {
    const remedy = name.includes('@') ? 'give its name without a version or alias' : 'deploy it first';
    return notFound(`there is no function ${JSON.stringify(name)} in tenant ${tenant}; ${remedy}`);
  }
  const base = from === undefined ? newest : deps.stateStore.task(from);
  if (base?.name !== name || base.staged || tenantOf(base) !== tenant)
    return notFound(`${name} has no such version`);
  const kept = keptSecrets(newest.secrets, request);
  if (from === undefined && kept.length > 0 && !request.mayKeepSecrets) return fail(secretsForbidden(name));
  const refusal = from === undefined ? null : checkRollback(base, newest, request.mayKeepSecrets);
  const opened = refusal ?? openSecrets({ id: newest.id, secrets: kept }, deps);
  if (!opened.ok) return opened;
  const secrets = [...opened.value, ...(request.secrets ?? [])].sort((a, b) => (a.name < b.name ? -1 : 1));
  const config = patchConfig(
    base,
    from === undefined ? changes : { ...usesAfterRollback(base, newest), ...changes },
  );
  const {
    version: _version,
    settings,
    environment: _variables,
    needs: _needs,
    maxRunning: _limit,
    ...carried
  } = { ...base, ...inheritedLambdaMetadata(base, newest, changes.handler !== undefined, kept) };
  const common = {
    secrets,
    inherited: base.deployment?.dependencies ?? null,
    remarks: remarksOf(needlessRemovals(base, request)),
  };
  if (config.image !== undefined || (base.deployment?.image !== undefined && code === undefined)) {
    const fresh = await updateImage(base, request, { tenant, config, secrets }, deps);
    if (!fresh.ok) return fresh;
    const { entry: _entry, warm: _warm, ...task } = { ...carried, ...fresh.value.task };
    return succeed({ ...fresh.value, task, remarks: [...common.remarks, ...fresh.value.remarks] });
  }
  const built = base.deployment?.built;
  // Publishing a version through Lambda's API names the stored code, which must not be built a second time.
  const newCode = built && code?.sha256 === base.sha256 ? undefined : code;
  const keepsBuild = built !== undefined && newCode === undefined && !changesBuild(base, changes);
  if (newCode !== undefined || changesStart(base, changes) || changesBuild(base, changes)) {
    if (base.deployment === undefined)
      return badRequest(`${name} was uploaded and not deployed: upload it again to change what it starts`);
    const { sha256, fileName } = newCode ?? (keepsBuild ? base : (built?.source ?? base));
    const fresh = keepsBuild
      ? await sketchCode(
          { tenant, config, secrets },
          { sha256, fileName, size: base.size },
          { ignoresConfigFile: true, built },
          deps,
        )
      : await fromUpload(
          { tenant, sha256, fileName, config, secrets, upgrade: false, ignoresConfigFile: true },
          deps,
        );
    if (!fresh.ok) return fresh;
    // The deploy of this code has shown its warnings.
    const causes = remarksOf(textsWith(fresh.value.remarks, 'cause', 'obstacle'), 'obstacle');
    const pins = fresh.value.remarks.filter(({ code }) => code === 'stale-pin');
    const remarks = [...common.remarks, ...causes, ...pins];
    return succeed({ ...fresh.value, ...common, remarks, task: { ...carried, ...fresh.value.task } });
  }
  const parts = checkSettings(config, base.deployment?.handler ? null : (base.entry ?? base.fileName));
  if (!parts.ok) return badRequest(parts.error);
  const { settings: next = {}, ...others } = parts.value;
  const task: Task = {
    ...carried,
    ...others,
    id: deps.random.id(),
    secrets: [],
    createdAtMs: deps.clock.nowMs(),
    ...((settings !== undefined || Object.keys(next).length > 0) && { settings: next }),
  };
  const { inherited } = common;
  const declared = inherited && {
    runtime: inherited.runtime,
    manifest: inherited.manifest,
    source: 'its dependencies',
  };
  return succeed({ ...common, task, declared });
}

function validate(task: Task, secrets: readonly Secret[], deps: DraftDependencies): Answer<void> {
  const { name, settings, deployment, warm } = task;
  const all = [
    ...secrets.map((each) => ({ name: each.name, size: each.value.length })),
    ...findUsed(deps.stateStore, task).map(({ secret }) => secret),
  ];
  const bounded = checkSecrets(all);
  if (!bounded.ok) return badRequest(bounded.error);
  if (deployment === undefined && secrets.length > 0 && (warm !== undefined || task.command === null))
    return badRequest(`${name} is pre-warmed or has no command, so it cannot have secrets: upload it again`);
  if (deployment === undefined && settings?.release !== undefined)
    return badRequest(`${name} was uploaded and not deployed, so it cannot have a release command`);
  const unknown = settings?.buildSecrets?.find((wanted) => !all.some((each) => isNamed(each, wanted)));
  if (unknown !== undefined)
    return badRequest(
      `the build secret ${unknown} is no secret of ${name}: give it with --use-secret, --secret or --secret-env`,
    );
  if (settings?.urlAlias !== undefined && settings.url === undefined)
    return badRequest(`${name} has url_alias but no URL; add --url, or remove url_alias`);
  if (settings?.url !== undefined && !isHostLabel(name))
    return badRequest(
      `${name} cannot be part of a URL's host name; choose a --name of at most 63 lower-case letters, digits, "-" and "_"`,
    );
  const problem = destinationProblem(name, settings) ?? serverSettingsProblem(task);
  return problem === null ? deps.tasks.validate(task) : badRequest(problem);
}
