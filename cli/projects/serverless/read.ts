/** Turns a serverless.yml into a plan. */

import { toCorsFields } from '../../../protocols/schema/cors.ts';
import { imageFor, imageSettings, UNBUILT_IMAGE } from '../aws/image-settings.ts';
import { assemble, labelOf, readLimits, readVariables } from '../aws/lambda-parts.ts';
import { type Data, isMapping } from '../reading/document.ts';
import { defined, IN_REGISTRY, type ProjectPlan, type Unit } from '../reading/plan.ts';
import type { Reading } from '../reading/reading.ts';
import type { Section } from '../reading/section.ts';
import { judge } from '../reading/verdicts.ts';
import { withAsyncSettings } from './async-events.ts';
import { withMergedAuthorizers } from './authorizers.ts';
import { checkLayerOverride, hasAdapterLayer, readCode } from './code.ts';
import { readDotenvPlugin } from './dotenv.ts';
import { readEvents } from './events.ts';
import { PLUGIN, webpackVerdict } from './plugin-verdicts.ts';
import { readResources } from './resources.ts';
import { rewriterVerdict } from './rewriting-plugins.ts';
import { readHttpCors, withFallbacks } from './routes.ts';
import { logicalNameOf, Service } from './service.ts';
import { judgeServiceValues } from './values.ts';
import { serviceVerdicts } from './verdicts.ts';

export function readServerless(document: Data, reading: Reading): ProjectPlan {
  const service = new Service(document, reading);
  const { root, provider } = service;
  if (provider.get('name').required() !== 'aws')
    provider
      .get('name')
      .refuse(
        "only the provider aws is supported, because others call their handlers differently; port the handlers and events to Lambda's, and write aws",
      );
  const name = labelOf(service.name);
  const custom = (key: string): Section => root.get('custom').get(key);
  const shared = [provider.get('environment')];
  if (service.uses('serverless-dotenv-plugin'))
    shared.push(readDotenvPlugin(custom('dotenv'), service.variables.environment));
  const units = service
    .functions()
    .flatMap(([key, each]) => reading.attempt(() => readFunction(service, key, each, shared)) ?? []);
  for (const plugin of service.plugins()) {
    const own = plugin.required() === 'serverless-webpack' ? webpackVerdict(custom('webpack')) : PLUGIN;
    judge(plugin, rewriterVerdict(service, plugin.required()) ?? own);
  }
  // `isBundled` reads this switch, but only for some functions.
  if (isMapping(root.get('build').value)) root.get('build').get('esbuild');
  const called = readResources(service, name, withFallbacks(withMergedAuthorizers(units)));
  const hasPython = units.some(({ planned }) => planned.config.runtime?.startsWith('python'));
  judge(root, serviceVerdicts(service, called.judged, hasPython));
  judgeServiceValues(service);
  return assemble(name, called.units, reading);
}

/**
 * Returns undefined for a function that its condition leaves out.
 * @param shared the mappings of variables that every function gets
 */
function readFunction(
  service: Service,
  key: string,
  definition: Section,
  shared: readonly Section[],
): Unit | undefined {
  const resource = service.functionResource(key);
  const condition = [resource.condition, definition.get('condition')].find((each) => each !== undefined);
  if (!service.deploys(key, definition)) {
    definition.reading.optionalPaths.add(definition.path);
    for (const each of [definition, ...resource.overrides])
      each.leaveOut(`left out, because ${condition?.text()} is false`);
    return undefined;
  }
  const setting = (property: string, own: Section): Section => resource.property(property) ?? own;
  const inherited = (name: string): Section => definition.get(name).or(service.provider.get(name));
  const provisioned = definition.get('provisionedConcurrency');
  const variables = readVariables(
    resource.variables([...shared, definition.get('environment')]),
    service.variables.region,
  );
  const settings = {
    environment: variables.environment,
    ...readLimits({
      memory: setting('MemorySize', inherited('memorySize')),
      timeout: setting('Timeout', inherited('timeout')),
      reserved: setting('ReservedConcurrentExecutions', definition.get('reservedConcurrency')),
      provisioned: isMapping(provisioned.value) ? provisioned.get('executions') : provisioned,
    }),
    ...readUrl(service, key, definition),
  };
  const handler = setting('Handler', definition.get('handler'));
  const runtime = setting('Runtime', inherited('runtime'));
  const image = readImage(`${key}.image`, definition.get('image'), handler, runtime);
  const readSource = () => {
    const entry = { handler: handler.required().replace(/^\.\//, ''), runtime: runtime.settled() };
    checkLayerOverride(service, resource.property('Layers'));
    return { code: readCode(service, definition, entry), entry: defined(entry) };
  };
  const { code, entry } = image === undefined ? readSource() : { code: IN_REGISTRY, entry: image };
  const name = service.functionName(key, definition);
  const planned = {
    name,
    code,
    hasWebAdapter: code.type !== 'registry' && hasAdapterLayer(service, definition),
    config: { ...entry, ...settings },
    secretEnvironment: variables.secretEnvironment,
  };
  return readEvents(service, key, definition, withAsyncSettings(service, key, definition, planned));
}

/**
 * Returns undefined for a function that runs from its code. The parameter `key` replaces any function's code or image,
 * and is asked for if the image is one of `provider.ecr.images`, which the framework builds.
 */
function readImage(key: string, image: Section, handler: Section, runtime: Section) {
  const { reading } = image;
  if (image.raw === undefined) {
    const name = imageFor(runtime, key);
    return name === undefined ? undefined : imageSettings(image.with(name), handler, []);
  }
  const options = isMapping(image.value) ? image : image.with({ uri: image.raw });
  const uri = options.get('uri');
  const name =
    reading.given(key) ?? (uri.settled()?.includes('/') ? uri.required() : reading.ask(key, UNBUILT_IMAGE));
  return imageSettings(image.with(name), options.get('command'), [
    options.get('entryPoint'),
    options.get('workingDirectory'),
  ]);
}

function readUrl(service: Service, key: string, definition: Section) {
  const url = definition.get('url');
  if (!isMapping(url.value) && !url.flag()) return {};
  const resource = service.generated(`${logicalNameOf(key)}LambdaFunctionUrl`, 'url');
  const name = service.functionName(key, definition);
  if (!service.holdsOrStays(resource.condition, ({ withUrl }) => withUrl.includes(name))) return {};
  const settings = isMapping(url.value) ? url : url.with({});
  const stated = settings.get('authorizer').isSet ? 'AWS_IAM' : 'NONE';
  const access = (resource.property('AuthType')?.required() ?? stated) === 'NONE' ? 'public' : 'token';
  const cors = readHttpCors(settings.get('cors'));
  return { url: access, ...defined({ url_cors: cors && toCorsFields(cors) }) } as const;
}
