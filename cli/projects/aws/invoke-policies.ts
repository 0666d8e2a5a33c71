/**
 * Turns the IAM statements that let a function invoke others of its project into the setting `calls`. A function
 * deploys without that, so a policy that cannot be read stays unapplied, and is never refused.
 */
import { Callees } from '../../../protocols/schema/callers.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import { type Draft, functionIn } from '../cloudformation/draft.ts';
import { fieldOf, ProjectError } from '../reading/document.ts';
import type { PlannedFunction } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';
import { EFFECTS, labelOf } from './lambda-parts.ts';

const ACTION = 'lambda:invokefunction';
/** AWS's managed policy that allows invoking every function. */
const INVOKES_ALL = /(?:^|\/)AWSLambdaRole$/;
const QUALIFYING_KEYS = ['Condition', 'NotResource'];

/** A function and a qualifier, each with IAM's wildcards. An unknown function has the name ''. */
interface Permission {
  readonly name: string;
  readonly qualifier: string;
}

const ALL: Permission = { name: '*', qualifier: '*' };
const UNKNOWN: Permission = { name: '', qualifier: '' };

function matches(pattern: string, text: string): boolean {
  const source = pattern.replace(/\*+|[^\w-]/g, (part) =>
    part[0] === '*' ? '.*' : part === '?' ? '.' : `\\${part}`,
  );
  return new RegExp(`^${source}$`).test(text);
}

/** Returns undefined if the value cannot be read without the user's help. */
function tried<T>({ reading }: Section, read: () => T): T | undefined {
  try {
    return reading.unasked(read);
  } catch (error) {
    if (error instanceof ProjectError) return undefined;
    throw error;
  }
}

function permissionIn(resource: Section): Permission {
  const read = (): Permission => {
    if (/^(?:arn:[^:]*:lambda:(?:[^:]*:){0,2})?\*$/.test(resource.text() ?? '')) return ALL;
    const { name, qualifier } = functionIn(resource);
    return { name, qualifier: name.endsWith('*') && qualifier === '$LATEST' ? '*' : qualifier };
  };
  return tried(resource, read) ?? UNKNOWN;
}

/** Returns null for a statement that denies calls, which `calls` cannot express. */
function permissionsOf(statement: Section): Permission[] | null {
  const actions = statement.get('Action').texts() ?? [];
  const isAbout = actions.some((action) => matches(action.toLowerCase(), ACTION));
  if (statement.get('Effect').settled() !== 'Allow') return isAbout || actions.length === 0 ? null : [];
  if (!isAbout || QUALIFYING_KEYS.some((key) => statement.get(key).raw !== undefined)) return [];
  return statement.get('Resource').items().map(permissionIn);
}

/** @param policy a statement, a document, an inline policy, one of SAM's templates, or a managed policy's name */
function permissionsIn(policy: Section): (Permission[] | null)[] {
  const { value } = policy;
  if (typeof value === 'string') return INVOKES_ALL.test(value) ? [[ALL]] : [];
  if (fieldOf(value, 'Effect') !== undefined) return [permissionsOf(policy)];
  if (fieldOf(value, 'LambdaInvokePolicy') !== undefined)
    return [[{ ...permissionIn(policy.get('LambdaInvokePolicy').get('FunctionName')), qualifier: '*' }]];
  return ['PolicyDocument', 'Statement'].flatMap((key) => permissionsUnder(policy.get(key)));
}

/** Judges a policy as it is written, without evaluating it. */
export const mayDeny = ({ raw }: Section): boolean => JSON.stringify(raw ?? '').includes('"Deny"');

function permissionsUnder(list: Section): (Permission[] | null)[] {
  const unread = (part: Section): null[] => (mayDeny(part) ? [null] : []);
  const items = tried(list, () => list.items());
  return items?.flatMap((each) => tried(each, () => permissionsIn(each)) ?? unread(each)) ?? unread(list);
}

function calleesOf({ name, qualifier }: Permission, functions: readonly PlannedFunction[]): string[] {
  const suffix = qualifier === '$LATEST' ? '' : `@${qualifier}`;
  return functions
    .filter(
      (each) => matches(name, each.name) || (each.config.url !== undefined && each.name === labelOf(name)),
    )
    .map((each) => each.name + suffix);
}

/** @param policies the places that hold the function's policies or statements, as one or as a list */
export function applyInvokePolicies(policies: readonly Section[], name: string, draft: Draft): void {
  const functions = draft.units.map((unit) => unit.planned);
  const planned = functions.find((each) => each.name === name);
  const found = policies.map((place) => ({ place, statements: permissionsUnder(place) }));
  const statements = found.flatMap((each) => each.statements);
  const [place] = found
    .filter((each) => each.statements.some((own) => own?.length))
    .map((each) => each.place);
  if (planned === undefined || place === undefined || statements.includes(null)) return;
  const permissions = statements.flatMap((each) => each ?? []);
  const calls = [...new Set(permissions.flatMap((each) => calleesOf(each, functions)))].filter((callee) =>
    isValid(Callees, [callee]),
  );
  const { config, secretEnvironment } = place.reading.inputs.amend?.(planned) ?? planned;
  const variables = { ...config.environment, ...secretEnvironment };
  // Such a function may already call another Lambda service, which its own endpoint would replace.
  const reachesOthers = permissions.some(
    (each) => each.name === '*' || calleesOf(each, functions).length === 0,
  );
  const callsElsewhere =
    (variables.AWS_ENDPOINT_URL ?? variables.AWS_ENDPOINT_URL_LAMBDA) !== undefined ||
    (reachesOthers && variables.AWS_ACCESS_KEY_ID !== undefined);
  if (calls.length === 0 || callsElsewhere || !isValid(Callees, calls)) return;
  draft.amend({ ...planned, config: { ...planned.config, calls }, hasInferredCalls: true });
  if (!place.reading.isReported(place.path))
    place.report(`only calls of the project's functions are allowed, as with --calls; ${EFFECTS.role}`);
}
