/**
 * A stage is a sub-tenant that a deploy has created: `acme.staging` for the stage `staging` of `acme`. Production is
 * `acme` itself. Previews are the sub-tenants of the stage `preview`. Pure.
 */
import { createHash } from 'node:crypto';
import { isValid } from './check.ts';
import { fail, type Outcome, succeed } from './outcome.ts';
import { DEFAULT_TENANT, type Tenant, TenantName } from './tenant.ts';

export const PRODUCTION = 'production';
export const PREVIEWS = 'preview';

/** For each top-level tenant, with its previews. */
export const MAX_STAGES = 100;
const MAX_LABEL = 32;

export interface StageName {
  readonly tenant: string;
  /** Present for a preview. */
  readonly branch?: string;
}

/** A hash tells the branches apart whose names have lost characters. */
export function labelOfBranch(branch: string): string {
  const words =
    branch
      .toLowerCase()
      .slice(0, MAX_LABEL)
      .match(/[a-z0-9]+/g) ?? [];
  if (words.join('-') === branch) return branch;
  return [...words, createHash('sha256').update(branch).digest('hex').slice(0, 8)].join('-');
}

/** Returns the branch in `preview/BRANCH`. */
export const branchIn = (stage: string): string | undefined => /^preview\/(.+)$/s.exec(stage)?.[1];

/** @param stage `production`, a name, or `preview/BRANCH` */
export function resolveStage(production: string, stage: string): Outcome<StageName, string> {
  if (stage === PRODUCTION) return succeed({ tenant: production });
  const branch = branchIn(stage);
  if (
    branch === undefined &&
    (stage.includes('.') || stage.length > MAX_LABEL || !isValid(TenantName, stage))
  )
    return fail(`expected up to ${MAX_LABEL} lower-case letters, digits and hyphens, or ${PREVIEWS}/BRANCH`);
  const tenant = `${production}.${branch === undefined ? stage : `${PREVIEWS}.${labelOfBranch(branch)}`}`;
  const isName: boolean = isValid(TenantName, tenant);
  if (!isName) return fail(`its tenant ${tenant} would have more than four parts or 128 characters`);
  return succeed({ tenant, ...(branch !== undefined && { branch }) });
}

/** The inverse of `resolveStage`. */
export function describeStage(
  tenant: string,
  { branch }: NonNullable<Tenant['stage']>,
): { readonly production: string; readonly name: string } {
  const parts = tenant.split('.');
  return branch === undefined
    ? { production: parts.slice(0, -1).join('.'), name: parts.at(-1) ?? '' }
    : { production: parts.slice(0, -2).join('.'), name: `${PREVIEWS}/${branch}` };
}

export function setSecretAdvice(name: string, tenant: string, stage: Tenant['stage']): string {
  const ofTenant = tenant === DEFAULT_TENANT ? '' : ` --tenant ${tenant}`;
  const flag = stage ? ` --stage ${describeStage(tenant, stage).name.replace(/\/.*/s, '')}` : ofTenant;
  return `set each as in "fsched secret set ${name}${flag}"`;
}
