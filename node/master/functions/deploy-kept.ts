/** Completes a deploy request with the settings and secrets that it keeps from the previous version. */

import { realpath } from 'node:fs/promises';
import { CONFIG_FILE, type FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { type Answer, badRequest, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import { covers, partsIn } from '../../../protocols/schema/setting-parts.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { readerOf } from '../../code/bundle/files.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { functionNameOf } from '../inputs/submission.ts';
import { keptSecrets, secretsForbidden } from './deploy-changes.ts';
import { readCode } from './deploy-code.ts';
import { nameOfReference } from './deploy-image.ts';
import type { DeployRequest } from './deploy-types.ts';
import type { DraftDependencies } from './draft-types.ts';
import { originOf } from './inferred-origin.ts';
import { keptSettings, type Origin, partOfSecret, withKept } from './kept-settings.ts';
import { findCode } from './promotion.ts';
import { readConfigFile } from './read-config.ts';
import { lastingVersion } from './start-status.ts';
import { openSecrets } from './version-secrets.ts';

export interface Completed {
  readonly request: DeployRequest;
  /** The version from which the parts were kept. */
  readonly previous: Task | undefined;
  /** Those that give access come first. */
  readonly kept: readonly string[];
  /** The parts that the next deploy may keep. */
  readonly given: readonly string[];
}

/** The settings that let others reach a function, or let it reach others. */
const ACCESS = ['url', 'network', 'calls', 'callers'] as const;

export async function completeRequest(
  request: DeployRequest,
  deps: DraftDependencies,
): Promise<Answer<Completed>> {
  const { tenant, fileName, config, declared = [], removed = [], keepsSettings } = request;
  const read = request.ignoresConfigFile
    ? succeed(config)
    : await readUpload(request, deps, (files) => readConfigFile(files, config), config);
  if (!read.ok) return read;
  const mentioned = read.value;
  const secretParts = request.secrets.map(partOfSecret);
  const clash = [...partsIn(mentioned), ...secretParts].find((part) => covers(removed, part));
  if (clash !== undefined)
    return badRequest(
      `${clash} cannot be removed, because a flag, ${CONFIG_FILE} or the project file sets it`,
    );
  const own = [...partsIn(config), ...secretParts].filter((part) => !declared.includes(part));
  const name =
    mentioned.name ??
    (fileName === undefined ? nameOfReference(mentioned.image ?? '') : functionNameOf(fileName));
  const previous = name === null ? undefined : deps.stateStore.taskNamed(name, tenant);
  if (previous === undefined || keepsSettings === false)
    return succeed({ request, previous, kept: [], given: own });

  const newest = await originOf(previous, deps);
  if (!newest.ok) return newest;
  const earlier = previous.startStatus === 'temporary' && lastingVersion(previous, deps.stateStore);
  const lasting = earlier ? await originOf(earlier, deps) : undefined;
  if (lasting?.ok === false) return lasting;
  const settings = keptSettings({
    newest: newest.value,
    lasting: lasting?.value,
    flags: config,
    mentioned,
    removed,
    keepsStart: keepsSettings === true,
    hasEntry: await hasEntryOf(previous, request, deps),
  });
  const isFileOpening = mentioned.url === 'public' && !own.includes('url');
  if (isFileOpening && previous.given?.includes('url') && previous.settings?.url !== 'public')
    return badRequest(
      `a command has closed the URL of ${previous.name}, and its file would make it public again: change the file, or first run "fsched update ${previous.name} --url public"`,
    );
  if (request.promoted && isFileOpening && config.url === undefined && previous.settings?.url !== 'public')
    return badRequest(
      `the promoted code's own ${CONFIG_FILE} would make the URL of ${previous.name} public: set "url" in the project's file`,
    );
  const doubt = doubtAboutAccess(request, previous, settings);
  if (doubt !== null) return badRequest(doubt);
  // A file's default for a secret never replaces a value that the user gave.
  const sent = request.secrets.filter(
    (each) => !declared.includes(partOfSecret(each)) || !newest.value.given.includes(partOfSecret(each)),
  );
  const secrets = openKept({ ...request, secrets: sent }, newest.value, deps);
  if (!secrets.ok) return secrets;
  const opened = ACCESS.filter((key) => key in settings);
  const kept = [...new Set([...opened, ...partsIn(settings)]), ...secrets.value.map(partOfSecret)];
  const complete: DeployRequest = {
    ...request,
    // Besides the kept parts, detection may take the start command from these versions.
    ...((previous.untrusted ?? lasting?.value.task.untrusted) && { untrusted: true }),
    config: withKept(config, mentioned, settings),
    secrets: [...secrets.value, ...sent].sort((a, b) => (a.name < b.name ? -1 : 1)),
  };
  return succeed({ request: complete, previous, kept, given: [...own, ...kept] });
}

/** Only a flag replaces a secret variable by a plain one. A file often has a placeholder of that name. */
function openKept(
  { config, secrets, declared = [], removed = [], mayKeepSecrets }: DeployRequest,
  { task, given }: Origin,
  deps: DraftDependencies,
): Answer<readonly Secret[]> {
  const plain = Object.entries(config.environment ?? {}).filter(
    ([name]) => !declared.includes(`environment.${name}`),
  );
  const kept = keptSecrets(task.secrets, {
    changes: { environment: Object.fromEntries(plain) },
    secrets,
    removedSecrets: removed.flatMap((part) => /^secrets\.(.*)/s.exec(part)?.[1] ?? []),
  }).filter((secret) => given.includes(partOfSecret(secret)) && !covers(removed, partOfSecret(secret)));
  if (kept.length > 0 && !mayKeepSecrets) return fail(secretsForbidden(task.name));
  return openSecrets({ id: task.id, secrets: kept }, deps);
}

/**
 * The cluster never saw the file that the client has read. Without a record, keeping a permission could undo its
 * removal from that file, and dropping it could take a site down.
 */
function doubtAboutAccess(
  { declared, keepsSettings }: DeployRequest,
  { name, given }: Task,
  kept: FunctionConfig,
): string | null {
  const doubtful = ACCESS.find((key) => kept[key]);
  return given !== undefined || declared === undefined || keepsSettings || doubtful === undefined
    ? null
    : `${name} has the setting ${doubtful}, which its file does not declare, and no record shows whether a flag gave it: add --keep-settings to keep it, or first run "fsched update ${name} --unset ${doubtful}"`;
}

/** Calls `read` with the uploaded code. An image has none, and yields `otherwise`. */
async function readUpload<T>(
  { tenant, sha256, fileName, config, promoted }: DeployRequest,
  deps: DraftDependencies,
  read: (files: Pick<BundleFiles, 'read'>) => Promise<Outcome<T, string>>,
  otherwise: T,
): Promise<Answer<T>> {
  if (config.image !== undefined || sha256 === undefined || fileName === undefined) return succeed(otherwise);
  const file = findCode({ tenant, promoted }, sha256, deps.stateStore);
  if (!file.ok) return file;
  return readCode({ tenant, sha256, fileName }, deps, async (directory) =>
    read(readerOf(await realpath(directory))),
  );
}

/** An entry that a build makes is not in the source. */
async function hasEntryOf(task: Task, request: DeployRequest, deps: DraftDependencies): Promise<boolean> {
  if (task.deployment?.handler) return false;
  if (task.deployment?.built) return true;
  const entry = task.entry ?? task.fileName;
  const found = await readUpload(request, deps, async (files) => succeed(await files.read(entry, 1)), null);
  return found.ok && found.value !== null;
}
