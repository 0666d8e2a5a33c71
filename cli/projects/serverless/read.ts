/** Turns a serverless.yml into a plan. */

import { posix } from 'node:path';
import { toCorsFields } from '../../../protocols/schema/cors.ts';
import { type Data, fieldOf, isList, isMapping } from '../document.ts';
import { imageSettings } from '../image-settings.ts';
import { assemble, EFFECTS, labelOf, readLimits, readVariables } from '../lambda-parts.ts';
import { withDirectories } from '../patterns.ts';
import { type Code, defined, IN_REGISTRY, type Layer, type Plan, type Unit } from '../plan.ts';
import type { Reading } from '../reading.ts';
import type { Section } from '../section.ts';
import { readEvents } from './events.ts';
import { readHttpCors } from './routes.ts';
import { logicalNameOf, Service } from './service.ts';

/**
 * Matches plugins that fsched does not need: they serve local development, or `fsched deploy` does their work itself.
 */
const UNNEEDED_PLUGIN =
  /^serverless-(?:offline.*|python-requirements|prune-plugin|dynamodb-local|localstack)$/;
/** With these plugins, `package.patterns` applies to the compiler's output, which fsched does not produce. */
const COMPILER_PLUGIN = /^serverless-(?:esbuild|webpack|bundle|plugin-typescript)$/;

const SHARED_EFFECTS = {
  iam: EFFECTS.role,
  role: EFFECTS.role,
  iamRoleStatements: EFFECTS.role,
  iamManagedPolicies: EFFECTS.role,
  architecture: EFFECTS.architecture,
  vpc: EFFECTS.vpc,
};

export function readServerless(document: Data, reading: Reading): Plan {
  const service = new Service(document, reading);
  const { root, provider } = service;
  if (provider.get('name').required() !== 'aws')
    provider.get('name').refuse('only the provider aws is supported');
  const name = labelOf(service.stackName);
  const units = service
    .functions()
    .flatMap(([key, each]) => reading.attempt(() => readFunction(service, key, each)) ?? []);
  for (const plugin of service.plugins())
    if (!UNNEEDED_PLUGIN.test(plugin.required())) plugin.report(`${plugin.required()} is not run`);
  for (const [id, resource] of service.resources.get('Resources').entries())
    resource.report(`${resource.get('Type').text() ?? id} is ${EFFECTS.resource}`);
  service.resources.skip('Parameters', 'Conditions', 'Mappings', 'Description');
  service.resources.reportRest();
  // These provider defaults are never read if every function overrides them. Skip them, so that they are not reported
  // as unsupported.
  provider.skip('stage', 'region', 'runtime', 'memorySize', 'timeout', 'environment', 'layers');
  provider.skip('profile', 'stackName', 'deploymentBucket', 'deploymentMethod', 'lambdaHashingVersion');
  provider.get('httpApi').skip('payload', 'cors', 'name');
  provider.get('httpApi').reportRest({ authorizers: EFFECTS.token });
  provider.get('apiGateway').skip('shouldStartNameWithService', 'description');
  provider.get('apiGateway').reportRest();
  provider.reportRest(SHARED_EFFECTS);
  root.skip(
    'frameworkVersion',
    'configValidationMode',
    'variablesResolutionMode',
    'deprecationNotificationMode',
  );
  root.skip('org', 'app', 'custom', 'params', 'stages', 'useDotenv', 'layers', 'package');
  root.reportRest({ constructs: EFFECTS.resource, stepFunctions: EFFECTS.resource });
  return assemble(name, units, reading);
}

function readFunction(service: Service, key: string, definition: Section): Unit {
  const { provider } = service;
  const inherited = (name: string): Section => definition.get(name).or(provider.get(name));
  const isImage = definition.get('image').raw !== undefined;
  const variables = readVariables(
    [provider.get('environment'), definition.get('environment')],
    service.variables.region,
  );
  const config = {
    ...(isImage
      ? readImage(definition.get('image'))
      : {
          handler: definition.get('handler').required().replace(/^\.\//, ''),
          ...defined({ runtime: inherited('runtime').settled() }),
        }),
    environment: variables.environment,
    ...readLimits({
      memory: inherited('memorySize'),
      timeout: inherited('timeout'),
      reserved: definition.get('reservedConcurrency'),
      provisioned: definition.get('provisionedConcurrency'),
    }),
    ...readUrl(definition.get('url')),
  };
  const name = service.functionName(key, definition);
  const code = isImage ? IN_REGISTRY : readCode(service, definition);
  const events = readEvents(service, name, definition.get('events'), labelOf(service.stackName, key));
  definition.skip('description');
  definition.reportRest(SHARED_EFFECTS);
  return { planned: { name, code, config, secretEnvironment: variables.secretEnvironment }, ...events };
}

/** Reads a function's image. A name without a registry refers to `provider.ecr.images`, which Serverless builds. */
function readImage(image: Section) {
  const hasOptions = isMapping(image.value);
  const uri = hasOptions ? image.get('uri') : image;
  if (!uri.isSet || !uri.required().includes('/'))
    image.refuse('fsched builds no container images; push this one to a registry, and give its URI');
  if (!hasOptions) return imageSettings(uri, null, []);
  return imageSettings(uri, image.get('command'), [image.get('entryPoint'), image.get('workingDirectory')]);
}

function readUrl(url: Section) {
  if (!isMapping(url.value)) return url.flag() ? ({ url: 'public' } as const) : {};
  const access = url.get('authorizer').isSet ? 'token' : 'public';
  const cors = readHttpCors(url.get('cors'));
  // invokeMode is not needed, because a function URL streams the response whenever the function does.
  url.skip('invokeMode');
  url.reportRest();
  return { url: access, ...defined({ url_cors: cors && toCorsFields(cors) }) } as const;
}

function readCode(service: Service, definition: Section): Code {
  const packages = [service.root.get('package'), definition.get('package')] as const;
  const texts = (key: string): string[] => packages.flatMap((each) => each.get(key).texts() ?? []);
  const excluded = texts('exclude').map((glob) => (glob.startsWith('!') ? glob.slice(1) : `!${glob}`));
  const written = [...excluded, ...[...texts('include'), ...texts('patterns')].flatMap(withDirectories)];
  const isCompiled = service.plugins().some((plugin) => COMPILER_PLUGIN.test(plugin.required()));
  if (isCompiled && written.length > 0)
    packages[0].report("its patterns describe a plugin's output; exclude sources with .fschedignore");
  const artifact = packages[1].get('artifact').or(packages[0].get('artifact')).settled();
  for (const each of packages) {
    each.skip('artifact', 'individually', 'excludeDevDependencies');
    each.reportRest();
  }
  const layers = readLayers(
    service,
    definition.get('layers').raw ? definition.get('layers') : service.provider.get('layers'),
  );
  const defaults = layers.map(({ path }) => `!${path}/**`);
  const patterns = artifact === undefined ? [...defaults, ...(isCompiled ? [] : written)] : [];
  return { type: 'path', path: artifact ?? '.', layers, patterns };
}

/**
 * Reads a function's layers. A `Ref` to a layer is read as written, because resolving the `Ref` would prompt the user
 * for the layer's ARN.
 */
function readLayers(service: Service, layers: Section): Layer[] {
  const items = service.variables.expand(layers.raw);
  const local = service.root.get('layers').entries();
  return (isList(items) ? items : []).flatMap((item, index) => {
    const id = fieldOf(item, 'Ref');
    const [, layer] = local.find(([key]) => `${logicalNameOf(key)}LambdaLayer` === id) ?? [];
    if (layer === undefined) {
      layers.reading.report(`${layers.path}[${index}]`, EFFECTS.layer);
      return [];
    }
    const path = layer.get('package').get('artifact').or(layer.get('path')).required();
    layer.skip(
      'name',
      'description',
      'compatibleRuntimes',
      'compatibleArchitectures',
      'licenseInfo',
      'retain',
    );
    layer.get('package').reportRest();
    layer.reportRest();
    return [{ path: posix.join(path, '.'), isSource: false, origin: layer.path }];
  });
}
