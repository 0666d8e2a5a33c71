/** Turns an inspected bundle into a future version, before and after its build command. */

import { isDeepStrictEqual } from 'node:util';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { CODE_FILE, type CodeBuild } from '../../../protocols/schema/function.ts';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../protocols/schema/tenant.ts';
import { remarksOf } from '../../code/plans/remark.ts';
import { inspectCode, type PendingBuild } from './deploy-code.ts';
import type { Code } from './deploy-types.ts';
import type { Draft, DraftDependencies, Sketch } from './draft-types.ts';
import { checkOffered, withoutStalePin } from './runtime-choice.ts';
import { layerWarnings } from './sandbox-warnings.ts';
import { lastingVersion } from './start-status.ts';

/** Completes a draft with the result of its build command, in which the handler or server is then found. */
export async function withBuiltCode(
  draft: Draft & { readonly pendingBuild: PendingBuild },
  { file, ...origin }: Omit<CodeBuild, 'source'> & { readonly file: BlobRef },
  deps: DraftDependencies,
): Promise<Answer<Draft>> {
  const { task: source, secrets, pendingBuild } = draft;
  const { sha256, size, fileName } = source;
  const built = { ...origin, source: { sha256, size, fileName } };
  const sketch = await sketchCode(
    {
      tenant: tenantOf(source),
      config: { ...pendingBuild.config, name: source.name },
      secrets,
      untrusted: source.untrusted,
    },
    { ...file, fileName: CODE_FILE },
    { ignoresConfigFile: true, built },
    deps,
  );
  if (!sketch.ok) return fail({ ...sketch.error, message: `after the build, ${sketch.error.message}` });
  const { command, entry, deployment, settings } = sketch.value.task;
  const { derived = [] } = sketch.value;
  const revision = source.deployment?.revision;
  const task: Task = {
    ...source,
    ...file,
    fileName: CODE_FILE,
    command,
    ...(entry !== undefined && { entry }),
    ...(derived.length > 0 && { settings: { ...source.settings, ...settings } }),
    ...(deployment && { deployment: { ...deployment, ...(revision !== undefined && { revision }) } }),
  };
  // The plan has shown the expected settings.
  const unexpected = derived.filter(
    (each) => !pendingBuild.expected.some((other) => isDeepStrictEqual(each, other)),
  );
  const found = unexpected.map(
    ({ setting, value, source: file }) =>
      `the build left no handler, so ${setting === 'serve' ? 'the server' : `"${setting}"`} is '${value}' (${file})`,
  );
  return succeed({
    ...draft,
    task,
    declared: sketch.value.declared,
    remarks: [...draft.remarks, ...sketch.value.remarks, ...remarksOf(found)],
    guess: sketch.value.guess ?? draft.guess,
    pendingBuild: undefined,
  });
}

interface CodeRequest {
  readonly tenant: string;
  readonly config: FunctionConfig;
  readonly secrets: readonly Secret[];
  readonly untrusted?: true | undefined;
}

/** @param options `built` is present if the code is the result of the build command */
export async function sketchCode(
  { tenant, config, secrets, untrusted }: CodeRequest,
  code: Code & BlobRef,
  { built, ...options }: { ignoresConfigFile: boolean; built?: CodeBuild },
  deps: DraftDependencies,
): Promise<Answer<Sketch>> {
  const inspected = await inspectCode(
    { ...code, tenant },
    config,
    {
      ...options,
      isBuilt: built !== undefined,
      previousOf: (name) => {
        // An administrator who starts afresh must not get a command that another caller chose.
        const usable = (task: Task | undefined): Task | undefined =>
          task?.untrusted && !untrusted ? undefined : task;
        const newest = usable(deps.stateStore.taskNamed(name, tenant));
        return { newest, lasting: usable(newest && lastingVersion(newest, deps.stateStore)) };
      },
    },
    deps,
  );
  if (!inspected.ok) return inspected;
  const { fields, handler, declared, runtimeChoice, remarks, derived, pendingBuild, hasLayers } =
    inspected.value;
  const previous = deps.stateStore.taskNamed(fields.name, tenant);
  const stale = runtimeChoice && withoutStalePin(runtimeChoice, previous, deps.nodes());
  const choice = stale?.choice ?? runtimeChoice;
  const offered = choice && checkOffered(choice, deps.nodes());
  if (offered?.ok === false) return offered;
  const task: Task = {
    id: deps.random.id(),
    ...fields,
    ...code,
    secrets: [],
    createdAtMs: deps.clock.nowMs(),
    deployment: {
      handler,
      dependencies: null,
      ...(choice && { interpreter: choice.requirement }),
      ...(built && { built }),
    },
    ...(tenant !== DEFAULT_TENANT && { tenant }),
  };
  return succeed({
    task,
    secrets,
    declared,
    inherited: null,
    remarks: [
      ...remarksOf(stale ? [stale.warning] : [], 'stale-pin'),
      ...remarks,
      ...remarksOf(hasLayers ? layerWarnings(deps.nodes()) : []),
    ],
    derived,
    candidates: inspected.value.candidates,
    guess: inspected.value.guess,
    pendingBuild,
  });
}
