/** Finds the credentials of an event source: its own, or else its function's, which stand in for an execution role. */
import { CREDENTIALS, type EventSource, kindOf } from '../../../protocols/schema/event-source.ts';
import { type Secret, variableOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type SecretTables, usedNames } from '../../cluster/state/stored-secrets.ts';
import type { SecretService } from '../access/secret-service.ts';
import { openUsed, type UsedSecretsReader } from '../access/used-secrets.ts';

export interface CredentialDependencies {
  readonly stateStore: Pick<StateStore, 'taskNamed'> & SecretTables;
  readonly secretService: Pick<SecretService, 'open'>;
}

export type Variables = Readonly<Record<string, string>>;

/** Returns some of a function's variables, or null if they cannot be unsealed. */
export function variablesOf(
  task: Task | undefined,
  names: readonly string[],
  dependencies: UsedSecretsReader,
): Variables | null {
  if (task === undefined) return {};
  const sealed = task.secrets.filter(({ name }) => names.includes(variableOf(name) ?? ''));
  const opened = dependencies.secretService.open(`task ${task.id}`, sealed);
  const useSecrets = usedNames(task).filter((name) => names.includes(name));
  const used = openUsed({ ...task, settings: { useSecrets } }, dependencies);
  if (!opened.ok || !used.ok) return null;
  return Object.fromEntries([
    ...(task.environment ?? []).flatMap(({ name, value }) => (names.includes(name) ? [[name, value]] : [])),
    ...[...opened.value, ...used.value].map(({ name, value }) => [
      variableOf(name),
      Buffer.from(value).toString(),
    ]),
  ]);
}

/** Returns null if the credentials cannot be unsealed, or if they were those of a function that has been deleted. */
export function credentialsOf(
  { id, settings, secrets }: Pick<EventSource, 'id' | 'settings' | 'secrets'>,
  dependencies: CredentialDependencies,
): Variables | null {
  if (secrets.length === 0) {
    const task = dependencies.stateStore.taskNamed(settings.functionName, settings.tenant);
    return task ? variablesOf(task, CREDENTIALS[kindOf(settings)], dependencies) : null;
  }
  const opened = dependencies.secretService.open(`trigger ${id}`, secrets);
  if (!opened.ok) return null;
  return Object.fromEntries(opened.value.map(({ name, value }) => [name, Buffer.from(value).toString()]));
}

export const toSecrets = (variables: Variables): Secret[] =>
  Object.entries(variables).map(([name, text]) => ({ name, value: new TextEncoder().encode(text) }));
