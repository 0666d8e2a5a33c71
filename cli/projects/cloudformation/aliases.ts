/** Aliases, versions and function URLs. */
import { toCorsFields } from '../../../protocols/schema/cors.ts';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { isHostLabel } from '../../../protocols/schema/function-url.ts';
import { EFFECTS, readCors } from '../aws/lambda-parts.ts';
import { defined, type PlannedFunction } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';
import { hasValue } from '../reading/verdicts.ts';
import type { Draft } from './draft.ts';
import type { Resources } from './resources.ts';
import { ALIAS, URL_CONFIG, VERSION } from './template.ts';

export const CORS_KEYS = [
  'AllowOrigins',
  'AllowMethods',
  'AllowHeaders',
  'ExposeHeaders',
  'AllowCredentials',
  'MaxAge',
] as const;

export function readAliases(resources: Resources, draft: Draft): void {
  for (const type of [VERSION, ALIAS])
    resources.each(type, (_id, properties) => {
      const planned = draft.target(properties.get('FunctionName'))?.planned;
      if (planned === undefined) return EFFECTS.foreign;
      const provisioned = properties
        .get('ProvisionedConcurrencyConfig')
        .get('ProvisionedConcurrentExecutions');
      const config = { ...planned.config, ...defined({ min_instances: provisioned.number() }) };
      draft.amend({ ...planned, config, ...(type === ALIAS && { alias: readAlias(planned, properties) }) });
      return null;
    });
}

function readAlias({ name, alias }: PlannedFunction, properties: Section): string {
  const advice = 'remove it, and use "fsched alias set"';
  if (alias !== undefined) properties.refuse(`a deploy moves one alias, and ${name} has ${alias}; ${advice}`);
  const version = properties.get('FunctionVersion');
  if (/^\d+$/.test(version.reading.unasked(() => version.text()) ?? ''))
    version.refuse(
      `a deploy moves the alias to the version that it deploys, not to a given number; ${advice}`,
    );
  return properties.get('Name').required();
}

export function readUrls(resources: Resources, draft: Draft): void {
  resources.each(URL_CONFIG, (_id, properties) => {
    const target = draft.target(properties.get('TargetFunctionArn'));
    const qualifier = properties.get('Qualifier').settled();
    if (target === undefined || (qualifier !== undefined && qualifier !== target.planned.alias))
      return EFFECTS.foreign;
    const { planned, reference } = target;
    if (planned.config.url !== undefined)
      properties.refuse(`a function has one URL, and ${planned.name} has another`);
    if (!isHostLabel(planned.name))
      properties.refuse(`${planned.name} cannot be a host name; rename the function`);
    const settings = readUrl(
      properties,
      qualifier ?? (reference === planned.name ? undefined : planned.alias),
    );
    const isDenied = settings.url === 'public' && !allowsAnyone(resources, draft, planned);
    if (isDenied)
      properties
        .get('AuthType')
        .report('no permission lets everyone call the URL, so it needs an fsched token');
    draft.amend({
      ...planned,
      config: { ...planned.config, ...settings, ...(isDenied && { url: 'token' }) },
    });
    return null;
  });
}

/** Reads AWS::Lambda::Url or SAM's `FunctionUrlConfig`. The URL calls `alias`, if there is one. */
export function readUrl(url: Section, alias: string | undefined): FunctionConfig {
  const cors = url.get('Cors').isSet ? readCors(url.get('Cors'), CORS_KEYS) : undefined;
  return {
    url: url.get('AuthType').required() === 'NONE' ? 'public' : 'token',
    ...defined({ url_cors: cors && toCorsFields(cors), url_alias: alias }),
  };
}

/** Without such a permission, Lambda answers 403 even if the URL's `AuthType` is NONE. */
const allowsAnyone = (resources: Resources, draft: Draft, { name }: PlannedFunction): boolean =>
  resources.ofType('AWS::Lambda::Permission').some((id) => {
    const permission = resources.properties(id);
    return (
      permission.get('Principal').raw === '*' &&
      permission.get('FunctionUrlAuthType').raw !== 'AWS_IAM' &&
      !['PrincipalOrgID', 'SourceAccount', 'SourceArn'].some((key) => hasValue(permission.get(key))) &&
      /^lambda:(?:InvokeFunctionUrl|Invoke\*|\*)$/.test(permission.get('Action').required()) &&
      draft.target(permission.get('FunctionName'))?.planned.name === name &&
      resources.use(id) !== undefined
    );
  });
