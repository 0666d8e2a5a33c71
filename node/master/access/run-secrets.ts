/** Hides a run's secrets in its error, before that goes to a webhook or a destination. */
import type { HandlerException } from '../../../protocols/schema/function.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SecretTables } from '../../cluster/state/stored-secrets.ts';
import { secretsHider } from './hide-secrets.ts';
import type { SecretService } from './secret-service.ts';
import { hasRotatedSince, openUsed } from './used-secrets.ts';

export const LEFT_OUT = 'its cause is left out, because it could quote a secret';

interface Keys {
  readonly stateStore: Pick<StateStore, 'task'> & SecretTables;
  readonly secretService: Pick<SecretService, 'open'>;
}

/** Null if they cannot be opened. A finished run's own secrets never can, because they have been erased. */
export function secretsOfRun({ spec }: Run, keys: Keys): Secret[] | null {
  const { stateStore, secretService } = keys;
  const task = stateStore.task(spec.taskId);
  if (task === undefined || hasRotatedSince(stateStore, task, spec.createdAtMs)) return null;
  const used = openUsed(task, keys);
  const ofTask = secretService.open(`task ${task.id}`, task.secrets);
  const own = secretService.open(`run ${spec.id}`, spec.secrets);
  return ofTask.ok && used.ok && own.ok ? [...ofTask.value, ...used.value, ...own.value] : null;
}

/** Also drops the words at a cut, where too little of a secret may be left to recognize it. */
export function hiderOf(secrets: readonly Secret[]): (text: string) => string {
  const hide = secretsHider(secrets);
  return (text) => hide(secrets.length > 0 ? text.replace(/(?<!\S)\S*…\S*/g, '…') : text);
}

/** Returns an error of a finished run as a destination may see it. */
export function maskedError(
  { type, message, stack }: HandlerException,
  run: Run,
  keys: Keys,
): HandlerException {
  const secrets = secretsOfRun(run, keys);
  if (secrets === null) return { type: 'Error', message: LEFT_OUT, stack: '' };
  const hide = hiderOf(secrets);
  return { type: hide(type), message: hide(message), stack: hide(stack) };
}

/** Returns a finished run as a webhook may see it. */
export function withoutSecrets(run: Run, keys: Keys): Run {
  if (run.error === null) return run;
  return { ...run, error: maskedError({ type: '', message: run.error, stack: '' }, run, keys).message };
}
