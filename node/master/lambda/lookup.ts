/** Functions as Lambda's API sees them: $LATEST, published versions, aliases and revision ids. Pure. */
import { hash } from 'node:crypto';
import type { Alias } from '../../../protocols/schema/alias.ts';
import { isUnpublished, type LambdaResource } from '../../../protocols/schema/lambda.ts';
import {
  type Answer,
  type ApiFailure,
  conflict,
  fail,
  notFound,
  succeed,
} from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export const LATEST = '$LATEST';

export type FunctionState = Pick<StateStore, 'versionsOf' | 'aliases' | 'lambdaResources'>;
export type Version = Task & { readonly version: number };

export interface Target extends QualifiedName {
  /** $LATEST, a version number or an alias. Null: none was given, which means $LATEST. */
  readonly qualifier: string | null;
}

export interface Found {
  readonly task: Version;
  /** False if the request named a published version, even if that version is also the newest. */
  readonly isLatest: boolean;
  readonly alias: Alias | null;
  /** The tags, URL and permissions of the alias, or else of the function. */
  readonly resource: LambdaResource;
}

/** A failure for which Lambda has a more specific exception than the error code implies. */
export interface NamedFailure extends ApiFailure {
  readonly exception: 'PreconditionFailedException' | 'PolicyLengthExceededException';
}

export const isVersionNumber = (qualifier: string): boolean => /^\d+$/.test(qualifier);

export function find(stateStore: FunctionState, { tenant, name, qualifier }: Target): Answer<Found> {
  const versions = stateStore.versionsOf(name, tenant);
  const latest = versions.at(-1);
  if (latest === undefined) return notFound(`there is no function ${name} in tenant ${tenant}`);
  const isAlias = qualifier !== null && qualifier !== LATEST && !isVersionNumber(qualifier);
  const alias = isAlias ? stateStore.aliases.get({ tenant, functionName: name, name: qualifier }) : null;
  if (alias === undefined) return notFound(`${name} has no alias ${qualifier}`);
  const isLatest = alias ? alias.taskId === null : (qualifier ?? LATEST) === LATEST;
  const task = isLatest
    ? latest
    : versions.find((each) =>
        alias ? each.id === alias.taskId : !isUnpublished(each) && `${each.version}` === qualifier,
      );
  if (task === undefined) return notFound(`${name} has no published version ${qualifier}`);
  if (!task.deployment?.handler)
    return conflict(`${name} is a plain program; manage it with "fsched function"`);
  const resource = stateStore.lambdaResources.get({ tenant, functionName: name, alias: alias?.name ?? null });
  return succeed({ task, isLatest, alias, resource });
}

/** $LATEST, then the published versions in ascending order. */
export function versionsOf(stateStore: FunctionState, latest: Found): readonly Found[] {
  const published = stateStore
    .versionsOf(latest.task.name, tenantOf(latest.task))
    .filter((task) => !isUnpublished(task) && task.deployment?.handler);
  return [latest, ...published.map((task) => ({ ...latest, task, isLatest: false }))];
}

/** As in Lambda, a function or alias shares its revision id with its policy. */
export function revisionIdOf({ task, isLatest, alias, resource }: Found): string {
  if (alias !== null) return alias.revision;
  const digest = hash('sha256', JSON.stringify([task.id, isLatest && resource.statements]));
  return digest.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5');
}

/** Like `find`, but the target must still have the revision id, if one is given. */
export function findAt(
  stateStore: FunctionState,
  target: Target,
  revisionId: string | undefined,
): Answer<Found> {
  const found = find(stateStore, target);
  if (!found.ok || revisionId === undefined || revisionId === revisionIdOf(found.value)) return found;
  return fail(staleRevision(target.name));
}

export const staleRevision = (name: string): NamedFailure => ({
  code: 'CONFLICT',
  exception: 'PreconditionFailedException',
  message: `RevisionId is not the current revision of ${name}; read it again and repeat the change`,
});
