/** Plugins that rewrite the service while it is packaged. Each gets a warning if its settings can change a function. */
import { fieldOf } from '../reading/document.ts';
import type { Section } from '../reading/section.ts';
import { hasValue, refused, type Verdict, warned } from '../reading/verdicts.ts';
import { textAt } from './files.ts';
import { PLUGIN, unless } from './plugin-verdicts.ts';
import { PACKAGE_FIRST } from './script.ts';
import type { Service } from './service.ts';

interface Rewriter {
  readonly change: string;
  readonly isIdle: (service: Service) => boolean;
  /** Whether a route could be public only because the plugin is not run. The deploy stops then. */
  readonly mayRestrict?: (service: Service) => boolean;
}

const custom = ({ root }: Service, key: string): Section => root.get('custom').get(key);

const REWRITERS: Readonly<Record<string, Rewriter>> = {
  'serverless-plugin-ifelse': {
    change: 'changes settings',
    isIdle: (service) =>
      custom(service, 'serverlessIfElse')
        .items()
        .flatMap(changedPaths)
        .every((path) => UNAPPLIED_SETTING.test(path)),
    mayRestrict: (service) =>
      custom(service, 'serverlessIfElse')
        .items()
        .some((rule) => setsAccess(rule) || changedPaths(rule).some((path) => holdsEndpoint(service, path))),
  },
  'serverless-plugin-conditional-functions': {
    change: 'removes functions',
    isIdle: (service) => service.functions().every(([, each]) => isEnabled(each)),
    mayRestrict: (service) => service.functions().some(([, each]) => hasEndpoint(each) && !isEnabled(each)),
  },
  'serverless-import-config-plugin': {
    change: 'adds settings from other files',
    isIdle: (service) => !hasValue(custom(service, 'import')),
    mayRestrict: (service) =>
      service.functions().some(([, each]) => hasEndpoint(each)) &&
      custom(service, 'import').items().some(mayImportAccess),
  },
  'serverless-env-generator': {
    change: 'generates variables',
    isIdle: (service) => !hasValue(custom(service, 'envFiles')),
  },
  'serverless-package-external': {
    change: 'adds code from other directories',
    isIdle: (service) => !hasValue(custom(service, 'packageExternal')),
  },
  'serverless-plugin-chrome': { change: 'wraps the handlers', isIdle: () => false },
};

export function rewriterVerdict(service: Service, name: string): Verdict | undefined {
  const rewriter = Object.hasOwn(REWRITERS, name) ? REWRITERS[name] : undefined;
  if (rewriter === undefined) return undefined;
  const advice = `${name} ${rewriter.change}, and fsched runs no plugins; ${PACKAGE_FIRST}`;
  const active = unless(() => !rewriter.mayRestrict?.(service), refused(advice), warned(advice));
  return unless(() => rewriter.isIdle(service), active, PLUGIN);
}

const ACCESS_SETTING =
  /\b(?:authorizers?|private|resourcePolicy|endpointType|disableDefaultEndpoint|Auth(?:orization)?Type|ApiKeyRequired)(?:\.|["']?:)/;

const isEnabled = (definition: Section): boolean =>
  !definition.get('enabled').isSet || truthOf(definition.get('enabled')) === true;

const hasEndpoint = (definition: Section): boolean =>
  Boolean(definition.get('url').raw) ||
  definition
    .get('events')
    .items()
    .some(({ value }) => fieldOf(value, 'http') ?? fieldOf(value, 'httpApi'));

/** Whether replacing or removing the setting at `path` can remove a route or a URL. */
function holdsEndpoint(service: Service, path: string): boolean {
  const [, name] = /^functions\.([^.]+)(?:\.url|\.events(?:\.\d+(?:\.http(?:Api)?)?)?)?$/.exec(path) ?? [];
  return service.functions().some(([key, each]) => key === name && hasEndpoint(each));
}

/** Only a local YAML file that includes no others shows all that it adds. */
function mayImportAccess({ value, reading }: Section): boolean {
  const text =
    typeof value === 'string' && /\.ya?ml$/.test(value) ? textAt(reading.inputs, value) : undefined;
  return text === undefined || ACCESS_SETTING.test(text) || /\bimport:|\$\{file\(|WebACL/.test(text);
}

function setsAccess(rule: Section): boolean {
  const holds = truthOf(rule.get('If'));
  const changes = [holds !== false && rule.get('Set').value, holds !== true && rule.get('ElseSet').value];
  return ACCESS_SETTING.test(JSON.stringify(changes));
}

/** Settings that fsched does not apply, whatever their value. */
const UNAPPLIED_SETTING =
  /^(?:provider|functions\.[^.]+)\.(?:profile|role|iam\w*|vpc|tracing|tags|stackTags|logs|logRetentionInDays|deploymentBucket|description)(?:\.|$)/;

/** The paths that a rule of serverless-plugin-ifelse may set or remove. */
function changedPaths(rule: Section): string[] {
  const branch = (prefix: string): string[] => [
    ...rule.get(`${prefix}Set`).keys(),
    ...(rule.get(`${prefix}Exclude`).texts() ?? []),
  ];
  const holds = truthOf(rule.get('If'));
  return [
    ...(holds === false ? [] : branch('')),
    ...(holds === true ? [] : branch('Else')),
    ...rule
      .get('ExcludeIf')
      .entries()
      .flatMap(([path, condition]) => (truthOf(condition) === false ? [] : path)),
  ];
}

/** These plugins evaluate JavaScript. Returns undefined for anything but a boolean or a comparison of two strings. */
function truthOf(condition: Section): boolean | undefined {
  const text = condition.settled()?.trim() ?? '';
  if (text === 'true' || text === 'false') return text === 'true';
  const [, , left, operator, , right] =
    /^(["'])([^"'\\]*)\1\s*([=!])==?\s*(["'])([^"'\\]*)\4$/.exec(text) ?? [];
  return operator === undefined ? undefined : (left === right) === (operator === '=');
}
