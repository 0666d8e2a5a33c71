/**
 * A promotion deploys the upload of another version under its own settings, and takes that version's built code and
 * packages instead of making them again. It fails where the result would not be what was tested.
 */
import { createReadStream } from 'node:fs';
import { opendir } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import type { Dependencies } from '../../../protocols/schema/function.ts';
import { type Answer, conflict, fail, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { type Secret, variableOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { findUpload } from '../inputs/run-inputs.ts';
import { isNamed } from './deploy-changes.ts';
import { readCode } from './deploy-code.ts';
import type { Code, DeployRequest } from './deploy-types.ts';
import type { Draft, DraftDependencies } from './draft-types.ts';
import { withBuiltCode } from './sketch-code.ts';
import { openSecrets, secretsStamp, withUsedSecrets } from './version-secrets.ts';

/** The prefixes of the variables that bundlers write into their output. */
const PUBLIC = /^(NEXT_PUBLIC|VITE|REACT_APP|VUE_APP|GATSBY|EXPO_PUBLIC|PUBLIC)_/;
/** Any other variable's value counts as embedded only from this length on. Shorter ones occur by chance. */
const MIN_EMBEDDED_BYTES = 12;
const REMEDY = 'make them equal and deploy that stage again, or deploy without --from to build it here';

export const uploadOf = (task: Task): Code & BlobRef => task.deployment?.built?.source ?? task;

export function findPromoted(id: string, stateStore: Pick<StateStore, 'task'>): Answer<Task> {
  const task = stateStore.task(id);
  return task?.deployment && !task.staged ? succeed(task) : notFound(`there is no version ${id} to promote`);
}

/** Finds the code of a request: an upload of its tenant, or that of the promoted version. */
export function findCode(
  { tenant, promoted }: Pick<DeployRequest, 'tenant' | 'promoted'>,
  sha256: string,
  stateStore: StateStore,
): Answer<BlobRef> {
  if (promoted === undefined) return findUpload(stateStore, tenant, sha256);
  const task = findPromoted(promoted, stateStore);
  return task.ok ? succeed({ sha256, size: uploadOf(task.value).size }) : task;
}

/** Gives a draft the built code and the packages of the promoted version. */
export async function takeBuild(
  draft: Draft,
  promoted: Task,
  deps: DraftDependencies,
): Promise<Answer<Draft>> {
  const { pendingBuild } = draft;
  const { built, dependencies: inherited = null } = promoted.deployment ?? {};
  const isSameBuild =
    built === undefined
      ? pendingBuild === undefined
      : pendingBuild !== undefined && pendingBuild.command === promoted.settings?.build;
  if (!isSameBuild) {
    const message = `the build commands of the two stages differ: ${REMEDY}`;
    // The promoted version has left out the same optional build.
    return fail({
      code: 'CONFLICT',
      message,
      ...(!built && pendingBuild?.isOptional && { reason: 'BUILD_FAILED' }),
    });
  }
  if (built === undefined || pendingBuild === undefined) return succeed({ ...draft, inherited });
  if (built.secretsSet !== secretsStamp(promoted, deps.stateStore).secretsSet)
    return conflict(
      'a secret of its build has been set again since: deploy that stage again, or deploy without --from',
    );
  const stamp = secretsStamp(draft.task, deps.stateStore);
  const embedded = await findEmbedded(draft, promoted, deps);
  if (!embedded.ok) return embedded;
  if (embedded.value.length > 0)
    return conflict(
      `its build has embedded ${embedded.value.join(', ')}, whose values differ here: ${REMEDY}`,
    );
  const { key, system } = built;
  const file = { sha256: promoted.sha256, size: promoted.size };
  const taken = await withBuiltCode({ ...draft, pendingBuild }, { file, key, system, ...stamp }, deps);
  return taken.ok ? succeed({ ...taken.value, inherited }) : taken;
}

/** Another runtime needs other packages. */
export const checkSamePackages = (found: Dependencies | null, promoted: Task): Answer<void> =>
  isDeepStrictEqual(found?.lock, promoted.deployment?.dependencies?.lock)
    ? succeed(undefined)
    : conflict(`the runtimes of the two stages differ, and so would their packages: ${REMEDY}`);

/** The variables and secrets that a version's build command gets. */
function buildInputs(
  task: Task,
  own: readonly Secret[],
  deps: DraftDependencies,
): Answer<Map<string, Buffer>> {
  const all = withUsedSecrets(task, own, deps);
  if (!all.ok) return all;
  const secrets = all.value.filter((each) =>
    task.settings?.buildSecrets?.some((name) => isNamed(each, name)),
  );
  return succeed(
    new Map([
      ...(task.environment ?? []).map(({ name, value }) => [name, Buffer.from(value)] as const),
      ...secrets.map(({ name, value }) => [variableOf(name) ?? name, Buffer.from(value)] as const),
    ]),
  );
}

/** Names the differing variables that bundlers embed, and those whose value the build has added to the code. */
async function findEmbedded(
  draft: Draft,
  promoted: Task,
  deps: DraftDependencies,
): Promise<Answer<string[]>> {
  const own = openSecrets(promoted, deps);
  const there = own.ok ? buildInputs(promoted, own.value, deps) : own;
  if (!there.ok) return there;
  const here = buildInputs(draft.task, draft.secrets, deps);
  if (!here.ok) return here;
  const differing = [...new Set([...there.value.keys(), ...here.value.keys()])].filter(
    (name) => !isDeepStrictEqual(there.value.get(name), here.value.get(name)),
  );
  const known = differing.filter((name) => PUBLIC.test(name));
  const values = new Map(
    [...there.value].filter(([name, { length }]) => differing.includes(name) && length >= MIN_EMBEDDED_BYTES),
  );
  if (known.length > 0 || values.size === 0) return succeed(known);
  const search = (code: Code) =>
    readCode({ ...code, ...(promoted.tenant && { tenant: promoted.tenant }) }, deps, async (directory) =>
      succeed(await countValues(directory, values)),
    );
  const after = await search(promoted);
  if (!after.ok || after.value.size === 0) return after.ok ? succeed([]) : after;
  const before = await search(uploadOf(promoted));
  if (!before.ok) return before;
  return succeed(
    [...after.value].flatMap(([name, count]) => (count > (before.value.get(name) ?? 0) ? name : [])),
  );
}

/** Counts the files that contain each value. It reads in pieces, and follows no links. */
async function countValues(
  directory: string,
  values: ReadonlyMap<string, Buffer>,
): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  const overlap = Math.max(...values.values().map(({ length }) => length));
  for await (const entry of await opendir(directory, { recursive: true })) {
    if (!entry.isFile()) continue;
    const missing = new Map(values);
    let text = Buffer.alloc(0);
    for await (const piece of createReadStream(join(entry.parentPath, entry.name))) {
      text = Buffer.concat([text.subarray(-overlap), piece]);
      for (const [name, value] of missing)
        if (text.includes(value) && missing.delete(name)) counts.set(name, (counts.get(name) ?? 0) + 1);
    }
  }
  return counts;
}
