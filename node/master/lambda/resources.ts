/**
 * Changes to tags, URL configurations and permissions. Each function takes the current resource and returns the
 * resource to store. Pure.
 */
import { hash } from 'node:crypto';
import type { Cors } from '../../../protocols/schema/cors.ts';
import { isHostLabel } from '../../../protocols/schema/function-url.ts';
import {
  type LambdaResource,
  MAX_STATEMENTS,
  MAX_TAGS,
  type Statement,
  type TagList,
  type UrlConfig,
} from '../../../protocols/schema/lambda.ts';
import {
  type Answer,
  badRequest,
  conflict,
  fail,
  notFound,
  succeed,
} from '../../../protocols/schema/outcome.ts';
import type { Found, NamedFailure } from './lookup.ts';

export interface ChangeContext {
  readonly nowMs: number;
  /** Whether something else in the tenant has this host name label. */
  readonly isTaken: (label: string) => boolean;
}
export type ResourceChange = (found: Found, context: ChangeContext) => Answer<LambdaResource>;

export interface UrlSettings {
  readonly authType?: UrlConfig['authType'] | undefined;
  readonly invokeMode?: UrlConfig['invokeMode'] | undefined;
  /** Null removes the CORS settings. */
  readonly cors?: Cors | null | undefined;
}

const titleOf = ({ functionName, alias }: LambdaResource): string =>
  alias === null ? functionName : `${functionName}:${alias}`;

export function changedTags(
  stored: TagList,
  added: Readonly<Record<string, string>>,
  removed: readonly string[],
): Answer<TagList> {
  const tags = [
    ...stored.filter(({ key }) => !removed.includes(key) && !Object.hasOwn(added, key)),
    ...Object.entries(added).map(([key, value]) => ({ key, value })),
  ];
  return tags.length > MAX_TAGS
    ? badRequest(`a resource can have ${MAX_TAGS} Tags; remove some`)
    : succeed(tags);
}

export const changeTags =
  (added: Readonly<Record<string, string>>, removed: readonly string[]): ResourceChange =>
  ({ resource }) => {
    const tags = changedTags(resource.tags, added, removed);
    return tags.ok ? succeed({ ...resource, tags: tags.value }) : tags;
  };

export const addStatement =
  (statement: Statement): ResourceChange =>
  ({ resource }) => {
    // Terraform's provider recognizes this case by Lambda's wording.
    if (resource.statements.some(({ id }) => id === statement.id))
      return conflict(
        `The statement id (${statement.id}) provided already exists; choose another, or remove it`,
      );
    if (resource.statements.length < MAX_STATEMENTS)
      return succeed({ ...resource, statements: [...resource.statements, statement] });
    return fail<NamedFailure>({
      code: 'BAD_REQUEST',
      exception: 'PolicyLengthExceededException',
      message: `the policy of ${titleOf(resource)} has ${MAX_STATEMENTS} statements, the limit; remove one`,
    });
  };

export const removeStatement =
  (id: string): ResourceChange =>
  ({ resource }) => {
    const statements = resource.statements.filter((statement) => statement.id !== id);
    return statements.length < resource.statements.length
      ? succeed({ ...resource, statements })
      : notFound(`the policy of ${titleOf(resource)} has no statement ${id}`);
  };

/**
 * The URL that was configured through Lambda's API, or else the URL from fsched's own settings; null if there is
 * neither.
 */
export function urlOf({ task, alias, resource }: Found): UrlConfig | null {
  const access = alias?.url ?? task.settings?.url;
  if (resource.url !== null || access === undefined || access === 'none') return resource.url;
  const cors = task.settings?.urlCors;
  return {
    label: usualLabel(resource),
    authType: access === 'public' ? 'NONE' : 'AWS_IAM',
    ...(cors && { cors }),
    createdAtMs: (alias ?? task).createdAtMs,
    updatedAtMs: alias?.updatedAtMs ?? task.createdAtMs,
  };
}

export const createUrl =
  (
    authType: UrlConfig['authType'],
    cors: Cors | null,
    invokeMode?: UrlConfig['invokeMode'],
  ): ResourceChange =>
  (found, { nowMs, isTaken }) => {
    const { resource } = found;
    if (urlOf(found) !== null) return conflict(`${titleOf(resource)} already has a URL; update or delete it`);
    const usual = usualLabel(resource);
    const label = isHostLabel(usual) && !isTaken(usual) ? usual : substituteLabel(resource);
    const url = {
      label,
      authType,
      ...(cors && { cors }),
      ...(invokeMode && { invokeMode }),
      createdAtMs: nowMs,
      updatedAtMs: nowMs,
    };
    return succeed({ ...resource, url });
  };

export const updateUrl =
  (settings: UrlSettings): ResourceChange =>
  (found, { nowMs }) => {
    if (found.resource.url === null) return withoutConfig(found);
    const { cors: storedCors, ...stored } = found.resource.url;
    const { authType = stored.authType, cors = storedCors, invokeMode } = settings;
    return succeed({
      ...found.resource,
      url: {
        ...stored,
        authType,
        ...(cors && { cors }),
        ...(invokeMode && { invokeMode }),
        updatedAtMs: nowMs,
      },
    });
  };

export const deleteUrl: ResourceChange = (found) =>
  found.resource.url === null ? withoutConfig(found) : succeed({ ...found.resource, url: null });

export const noUrl = ({ resource }: Found): Answer<never> => notFound(`${titleOf(resource)} has no URL`);

function withoutConfig(found: Found): Answer<never> {
  if (urlOf(found) === null) return noUrl(found);
  const command = found.alias === null ? 'update' : 'alias set';
  return conflict(
    `the URL of ${titleOf(found.resource)} is an fsched setting; change it with "fsched ${command}"`,
  );
}

const usualLabel = ({ functionName, alias }: LambdaResource): string =>
  alias === null ? functionName : `${functionName}--${alias}`;

/** Derives a host name label for a Lambda name, which is case-sensitive and can be too long for a label. */
function substituteLabel(resource: LambdaResource): string {
  const readable = usualLabel(resource)
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-/, '');
  return `${readable.slice(0, 50) || 'url'}-${hash('sha256', titleOf(resource)).slice(0, 12)}`;
}
