/** Decides which interpreter versions a function accepts, and refuses a function that no node could run. */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Handler } from '../../../protocols/schema/function.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import {
  type InterpreterRequirement,
  isTooOld,
  OLDEST_VERSIONS,
  parseRuntimeName,
  type Runtime,
} from '../../../protocols/schema/runtime-version.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { platformOn } from '../../base/lib/interpreter-choice.ts';
import { excludesVersion, isSpecifier } from '../../base/lib/version-range.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { LANGUAGES } from '../../code/runtimes/registry.ts';
import type { VersionRule } from '../../code/runtimes/types.ts';

export interface RuntimeChoice {
  readonly requirement: InterpreterRequirement;
  readonly rules: readonly VersionRule[];
}

interface Program {
  readonly entry: string;
  /** The language of the handler, of its dependencies or of the command. */
  readonly language: Runtime | null;
  readonly handler: Handler | null;
  /** A dependency declaration may restrict the version too, as Poetry's does. */
  readonly declared: { readonly source: string; readonly versions?: string | undefined } | null;
}

/**
 * Determines the interpreter requirement. Without any restriction the value is null, and each node uses its default.
 */
export async function chooseRuntime(
  files: BundleFiles,
  { entry, language, handler, declared }: Program,
  setting: string | undefined,
): Promise<Outcome<RuntimeChoice | null, string>> {
  const named = setting === undefined ? null : parseRuntimeName(setting);
  if (named !== null && named.runtime !== (handler?.runtime === 'provided' ? 'provided' : language)) {
    const actual = language === null ? 'starts no interpreter' : `is ${LANGUAGES[language].title} code`;
    const problem =
      named.runtime === 'provided' ? 'the bundle has no file named bootstrap' : `${entry} ${actual}`;
    return fail(`the runtime is ${setting}, but ${problem}; correct --runtime or --handler`);
  }
  if (language === null) return succeed(null);
  const read = (await LANGUAGES[language].versionRules?.(files, entry, named !== null)) ?? succeed([]);
  if (!read.ok) return read;
  const own = named?.version ? [{ versions: `==${named.version}.*`, source: `runtime ${setting}` }] : [];
  const rules = [...own, ...read.value];
  const implied = declared?.versions?.replace(/\s/g, '') ?? '';
  if (declared !== null && isSpecifier(implied) && !rules.some((rule) => rule.versions === implied))
    rules.push({ versions: implied, source: declared.source });
  // A node may lack a compiled language, so a handler in such a language always gets a runtime requirement.
  const isCompiled = handler !== null && LANGUAGES[language].source === undefined;
  if (rules.length === 0 && !isCompiled) return succeed(null);
  const versions = rules.map((rule) => rule.versions).join(',');
  return succeed({ requirement: { runtime: language, versions }, rules });
}

/**
 * Checks that some node has an interpreter that meets the requirement.
 * @param nodes the nodes that accept runs
 */
export function checkOffered(
  { requirement, rules }: RuntimeChoice,
  nodes: readonly CapacityNotice[],
): Answer<void> {
  if (nodes.some((node) => platformOn(node, requirement) !== undefined)) return succeed(undefined);
  const { title, installAdvice } = LANGUAGES[requirement.runtime];
  const needs = rules.map(
    ({ versions, source }) => `${versions.replace(/^==([\d.]+)\.\*$/, '$1')} (${source})`,
  );
  const subject = `the function needs ${title} ${needs.join(' and ')}`.trim();
  if (nodes.length === 0)
    return fail({
      code: 'UNAVAILABLE',
      message: `${subject}, but no node accepts runs`,
      retryAfterSeconds: 2,
    });
  const offered = nodes
    .flatMap((node) => node.interpreters ?? [])
    .flatMap(({ runtime, version }) => (runtime === requirement.runtime ? [version] : []));
  const bounds = [...requirement.versions.matchAll(/(?:==|>=?|~=)(\d+(?:\.\d+)?)/g)].map(
    ([, bound = '']) => bound,
  );
  const fits = (bound: string): boolean =>
    [`${bound}.0`, `${bound}.999`].some((version) => !excludesVersion(requirement.versions, version));
  const lowest = bounds.find(fits) ?? 'VERSION';
  const has =
    offered.length === 0 ? `no node has ${title}` : `the nodes have ${[...new Set(offered)].join(', ')}`;
  if (rules.length > 1 && bounds.length > 1 && !bounds.some(fits))
    return fail({
      code: 'UNPROCESSABLE',
      message: `${subject}, and no version meets them all; ${has}, so change one of them, for example with --runtime`,
    });
  const wanted = isTooOld(requirement.runtime, lowest)
    ? (OLDEST_VERSIONS[requirement.runtime] ?? lowest)
    : lowest;
  if (wanted !== lowest && !fits(wanted))
    return fail({
      code: 'UNPROCESSABLE',
      message: `${subject}, but fsched runs only ${wanted} and newer; ${has}, so ask for a newer version with --runtime`,
    });
  const other = offered.length === 0 ? '' : ', or ask for a version that they have with --runtime';
  return fail({
    code: 'UNPROCESSABLE',
    message: `${subject}, but ${has}; install it on a node (${installAdvice(wanted)})${other}`,
  });
}

/**
 * Turns the version in runtime.txt into a lower bound, if nodes have only newer ones. Many projects left that file
 * behind on Heroku. A function that has had the named version, or whose file has changed, gets no other one.
 */
export function withoutStalePin(
  choice: RuntimeChoice,
  previous: Task | undefined,
  nodes: readonly CapacityNotice[],
): { readonly choice: RuntimeChoice; readonly warning: string } | null {
  const pin = choice.rules.find(isOfRuntimeFile);
  const minor = /^==([\d.]+)\.\*$/.exec(pin?.versions ?? '')?.[1];
  if (minor === undefined || checkOffered(choice, nodes).ok) return null;
  const bound = `>=${minor}`;
  if (previous !== undefined && previous.deployment?.interpreter?.versions.split(',')[0] !== bound)
    return null;
  const rules = choice.rules.map((rule) => (rule === pin ? { ...rule, versions: bound } : rule));
  const versions = rules.map((rule) => rule.versions).join(',');
  const relaxed = { requirement: { ...choice.requirement, versions }, rules };
  const warning = `the function cannot have Python ${minor} (${pin?.source}), and gets a newer one: correct that file, or choose with --runtime`;
  return checkOffered(relaxed, nodes).ok ? { choice: relaxed, warning } : null;
}

const isOfRuntimeFile = ({ source }: VersionRule): boolean => source.endsWith('runtime.txt');
