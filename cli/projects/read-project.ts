/** Reads a project file of any format into a checked plan. Pure: other files come through `inputs.read`. */

import { join } from 'node:path/posix';
import { parseExactly } from '../../node/base/lib/exact-json.ts';
import { readJson } from '../../protocols/input/text.ts';
import { explain, isValid } from '../../protocols/schema/check.ts';
import { FunctionConfig } from '../../protocols/schema/function-config.ts';
import { RouteSet, routeSetProblem } from '../../protocols/schema/route-set.ts';
import { isTooOld, parseRuntimeName, RuntimeName } from '../../protocols/schema/runtime-version.ts';
import { DEFAULT_TENANT } from '../../protocols/schema/tenant.ts';
import { warnOfNotifications } from './aws/async-events.ts';
import { asServer, detectWebAdapter } from './aws/web-adapter.ts';
import { NATIVE_FILE } from './detect.ts';
import { readNative } from './native.ts';
import { withRecipe } from './packaging/builds.ts';
import { fieldOf, ProjectError } from './reading/document.ts';
import { type PlannedFunction, type ProjectPlan, referenceTo } from './reading/plan.ts';
import { type ProjectTree, treeOf } from './reading/project-tree.ts';
import { type Finding, type Inputs, type Question, Reading } from './reading/reading.ts';
import { parseYaml } from './reading/yaml.ts';
import { readTemplate } from './sam/read.ts';
import { readServerless } from './serverless/read.ts';

const LAYER_MODULE = 'layer_handler';
/** The versions of Python for which a layer may have a site-packages directory. */
const PYTHONS = Array.from({ length: 13 }, (_, index) => `3.${index + 8}`);
const IN_LAYER = ['.', 'python', ...PYTHONS.map((version) => `python/lib/python${version}/site-packages`)];

export interface ProjectReading {
  /** The plan. While `questions` is not empty, the plan has placeholders and may be incomplete or null. */
  readonly plan: ProjectPlan | null;
  readonly questions: readonly Question[];
  readonly findings: readonly Finding[];
  /** Every name that the file accepts for `--param`. */
  readonly parameters: ReadonlySet<string>;
  readonly dependsOnDeployed: boolean;
  readonly defaultSecrets: ReadonlySet<string>;
}

/** Reads a project file into a plan, with any open questions and findings. Throws `ProjectError` if it is invalid. */
export function readProject(inputs: Inputs): ProjectReading {
  const bytes = inputs.read(inputs.file);
  if (bytes === null) throw new ProjectError(`there is no file ${inputs.file}`);
  const reading = new Reading(inputs);
  const read = reading.attempt(() => readPlan(bytes, reading));
  const plan = read
    ? { ...read, functions: read.functions.map((each) => complete(each, read, reading)) }
    : null;
  const questions = [...reading.questions.values()];
  if (plan !== null && questions.length === 0) {
    const stray = [...inputs.answers.keys()].find((key) => !reading.knownKeys.has(key));
    if (stray !== undefined) throw new ProjectError(`${inputs.file} does not use the parameter ${stray}`);
    checkPlan(plan, reading);
    warnOfNotifications(plan, reading);
  }
  const { findings, knownKeys: parameters, dependsOnDeployed, defaultSecrets } = reading;
  return { plan, questions, findings, parameters, dependsOnDeployed, defaultSecrets };
}

/** Applies the command line's settings, and then what does not depend on the file's format. */
function complete(planned: PlannedFunction, { http }: ProjectPlan, reading: Reading): PlannedFunction {
  const tree = treeOf(reading.inputs);
  const amended = reading.inputs.amend?.(planned) ?? planned;
  // The file's values may still be placeholders.
  if (reading.questions.size > 0) return amended;
  const routes = http?.routes.filter(({ functionName }) => functionName === referenceTo(planned)) ?? [];
  const built = withRecipe(detectWebAdapter(amended, tree, reading), tree, reading);
  return asServer(
    withLayerHandler(built, tree),
    routes.map(({ path }) => path),
    reading,
  );
}

function readPlan(bytes: Uint8Array, reading: Reading): ProjectPlan {
  const { file, region } = reading.inputs;
  const isNative = NATIVE_FILE.test(file);
  const document = isNative ? null : parseYaml(bytes, file, '1.2', () => {});
  if (fieldOf(document, 'Resources') !== undefined) {
    const onDuplicate = (place: string, key: string): void =>
      reading.report(`${place} (${key})`, 'the key appears twice; as on AWS, the earlier value is dropped');
    return readTemplate(parseYaml(bytes, file, '1.1', onDuplicate), reading);
  }
  if (fieldOf(document, 'service') !== undefined)
    return readServerless(parseYaml(bytes, file, '1.2'), reading);
  if (!isNative && (!file.endsWith('.json') || fieldOf(document, 'functions') === undefined))
    throw new ProjectError(
      `${file} has neither "Resources", as a SAM or CloudFormation template has, nor "service", as serverless.yml has`,
    );
  if (region !== undefined) throw new ProjectError(`--region does not apply to ${file}`);
  const json = readJson(bytes);
  if (!json.ok) throw new ProjectError(`${file} ${json.error}`);
  return readNative(parseExactly(json.value.text), reading);
}

/** Validates the plan locally. The master does the same checks, but only after the uploads, and never in a dry run. */
function checkPlan({ name, functions, schedules, http }: ProjectPlan, reading: Reading): void {
  if (functions.length === 0) {
    const reasons = reading.findings
      .filter(({ path }) => reading.optionalPaths.has(path))
      .map(({ path, effect }) => `; ${path} is ${effect}`);
    throw new ProjectError(`${reading.inputs.file} has no functions to deploy${reasons.join('')}`);
  }
  if (name === '') throw new ProjectError('the project needs a name with letters or digits; give --name');
  for (const [kind, named] of [
    ['functions', functions],
    ['schedules', schedules],
  ] as const) {
    const names = named.map((each) => each.name);
    const twice = names.find((each, index) => names.indexOf(each) < index);
    if (twice !== undefined) throw new ProjectError(`two ${kind} would be named ${twice}; rename one`);
  }
  for (const { name, config } of functions) {
    if (config.runtime !== undefined && !isValid(RuntimeName, config.runtime))
      throw new ProjectError(
        `${name}: fsched has no runtime ${config.runtime}; correct it, or replace it with --runtime, such as python3.13, nodejs22.x, java21 or provided.al2023`,
      );
    const { runtime, version } = parseRuntimeName(config.runtime ?? '');
    if (version !== null && isTooOld(runtime, version))
      reading.report(
        `${name} (${config.runtime})`,
        'too old for any node, so the deploy fails; give a newer one with --runtime',
      );
    if (!isValid(FunctionConfig, config))
      throw new ProjectError(`${name}: ${explain(FunctionConfig, config)}`);
  }
  if (http === null) return;
  const routeSet: unknown = { ...http, name, tenant: DEFAULT_TENANT, updatedAtMs: 0 };
  const problem = isValid(RouteSet, routeSet) ? routeSetProblem(http) : explain(RouteSet, routeSet);
  if (problem !== null) throw new ProjectError(problem);
}

/**
 * On Lambda, the module of a Python handler may be in a layer, typically as a wrapper of the function's own code.
 * Gives such a function a module that imports its handler, because a handler's file must be in the code.
 */
function withLayerHandler(planned: PlannedFunction, tree: ProjectTree): PlannedFunction {
  const { code, config } = planned;
  const [, module, name] = /^(\w+(?:[./]\w+)*)\.(\w+)$/.exec(config.handler ?? '') ?? [];
  if (code.type !== 'path' || code.recipe !== undefined || module === undefined) return planned;
  const isIn = (directory: string): boolean =>
    ['.py', '/__init__.py'].some((end) => tree.has(join(directory, module.replaceAll('.', '/') + end)));
  const isInLayer = code.layers.some(({ path }) => IN_LAYER.some((each) => isIn(join(path, each))));
  if (!config.runtime?.startsWith('python') || !isInLayer || isIn(code.path)) return planned;
  const generated = {
    ...code.generated,
    [`${LAYER_MODULE}.py`]: `from ${module.replaceAll('/', '.')} import ${name} as handler\n`,
  };
  return {
    ...planned,
    code: { ...code, generated },
    config: { ...config, handler: `${LAYER_MODULE}.handler` },
  };
}
