/** Turns a SAM template into a plan. */

import { posix } from 'node:path';
import { toCorsFields } from '../../../protocols/schema/cors.ts';
import { type Data, fieldOf, isList } from '../document.ts';
import { imageSettings } from '../image-settings.ts';
import { assemble, EFFECTS, labelOf, readCors, readLimits, readVariables } from '../lambda-parts.ts';
import { type Code, defined, IN_REGISTRY, type Layer, type Plan, type Unit } from '../plan.ts';
import type { Reading } from '../reading.ts';
import type { Section } from '../section.ts';
import { CORS_KEYS } from './apis.ts';
import { readEsbuild } from './esbuild.ts';
import { readEvents } from './events.ts';
import { FUNCTION, Template } from './template.ts';

const LAYER = 'AWS::Serverless::LayerVersion';
const TRANSFORMS = ['AWS::Serverless-2016-10-31', 'AWS::LanguageExtensions'];
/**
 * Resources of these types are read only when a function uses them. Their unsupported properties are reported then.
 */
const USED_BY_FUNCTIONS = [LAYER, 'AWS::Serverless::Api', 'AWS::Serverless::HttpApi'];

const FUNCTION_EFFECTS = {
  Role: EFFECTS.role,
  Policies: EFFECTS.role,
  Architectures: EFFECTS.architecture,
  VpcConfig: EFFECTS.vpc,
  Tracing: 'nothing is sent to X-Ray',
  DeploymentPreference: 'the alias moves at once; "fsched alias" shifts traffic gradually',
};

export function readSam(document: Data, reading: Reading): Plan {
  const template = new Template(document, reading);
  const { root } = template;
  for (const transform of root.get('Transform').items())
    if (!TRANSFORMS.includes(transform.required()))
      transform.refuse(`the macro ${transform.required()} runs only in CloudFormation; deploy its output`);
  for (const [name] of root.get('Parameters').entries()) reading.knownKeys.add(name);
  const units: Unit[] = [];
  const others: string[] = [];
  for (const [id, resource] of root.get('Resources').entries()) {
    if (resource.get('Type').required() !== FUNCTION) others.push(id);
    else reading.attempt(() => template.exists(id) && units.push(readFunction(template, id)));
  }
  for (const id of others) {
    const type = template.typeOf(id) ?? '';
    if (!USED_BY_FUNCTIONS.includes(type) || !template.used.has(id))
      reading.report(id, `${type} is ${EFFECTS.resource}`);
  }
  root.skip('AWSTemplateFormatVersion', 'Description', 'Metadata', 'Mappings', 'Conditions');
  root.get('Globals').skip('Function', 'Api', 'HttpApi');
  root.get('Globals').reportRest();
  root.reportRest({ Outputs: 'not computed; the deploy prints the URLs', Rules: 'not checked' });
  return assemble(template.name, units, reading);
}

function readFunction(template: Template, id: string): Unit {
  const properties = template.properties(id, 'Function');
  const metadata = template.resource(id).get('Metadata');
  const isImage =
    properties.get('PackageType').settled() === 'Image' || properties.get('ImageUri').raw !== undefined;
  const name = template.functionName(id);
  const alias = properties.get('AutoPublishAlias').settled();
  const variables = readVariables([properties.get('Environment').get('Variables')], template.region);
  const runtime = isImage ? null : properties.get('Runtime').required();
  const config = {
    ...(runtime === null
      ? readImage(properties)
      : { handler: readHandler(properties.get('Handler').required(), metadata), runtime }),
    environment: variables.environment,
    ...readLimits({
      memory: properties.get('MemorySize'),
      timeout: properties.get('Timeout'),
      reserved: properties.get('ReservedConcurrentExecutions'),
      provisioned: properties.get('ProvisionedConcurrencyConfig').get('ProvisionedConcurrentExecutions'),
    }),
    ...readUrl(properties.get('FunctionUrlConfig')),
  };
  const code = runtime === null ? IN_REGISTRY : readCode(template, id, runtime);
  const planned = { name, alias, code, config, secretEnvironment: variables.secretEnvironment };
  const events = readEvents(template, planned, properties.get('Events'), labelOf(template.name, id));
  properties.skip(
    'Description',
    'VersionDescription',
    'AutoPublishAliasAllProperties',
    'AutoPublishCodeSha256',
  );
  properties.get('Environment').reportRest();
  properties.reportRest(FUNCTION_EFFECTS);
  if (template.resource(id).get('Connectors').isSet)
    properties.reading.report(`${id}.Connectors`, EFFECTS.role);
  return { planned, ...events };
}

function readImage(properties: Section) {
  if (!properties.get('ImageUri').isSet)
    properties.refuse(
      'fsched builds no container images; push this one to a registry, and name it in ImageUri',
    );
  const options = properties.get('ImageConfig');
  return imageSettings(properties.get('ImageUri'), options.get('Command'), [
    options.get('EntryPoint'),
    options.get('WorkingDirectory'),
  ]);
}

function readHandler(handler: string, metadata: Section): string {
  const method = metadata.get('BuildMethod');
  // `sam build` adds SamResourceId to the template that it writes. In such a template, CodeUri already points to the
  // finished bundle.
  if (method.text() === 'esbuild')
    return metadata.get('SamResourceId').isSet
      ? handler
      : readEsbuild(handler, metadata.get('BuildProperties'));
  if (method.isSet && !/^(?:python|nodejs)/.test(method.required()))
    method.report('the build is not run; CodeUri must hold its result');
  return handler;
}

function readUrl(url: Section) {
  if (!url.isSet) return {};
  const access = url.get('AuthType').required() === 'NONE' ? 'public' : 'token';
  const cors = url.get('Cors').isSet ? readCors(url.get('Cors'), CORS_KEYS) : undefined;
  // InvokeMode is not needed, because a function URL streams the response whenever the function does.
  url.skip('InvokeMode');
  url.reportRest();
  return { url: access, ...defined({ url_cors: cors && toCorsFields(cors) }) } as const;
}

function readCode(template: Template, id: string, runtime: string): Code {
  const properties = template.properties(id, 'Function');
  const layers = readLayers(template, properties.get('Layers'));
  const uri = properties.get('CodeUri');
  const text = properties.get('InlineCode').text();
  if (text !== undefined)
    return { type: 'inline', file: runtime.startsWith('python') ? 'index.py' : 'index.js', text, layers };
  const path = uri.isSet
    ? (localPath(uri) ?? properties.reading.ask(`${id}.CodeUri`, 'a local path for the code in S3'))
    : '.';
  return { type: 'path', path, layers, patterns: [] };
}

const localPath = ({ value }: Section): string | undefined =>
  typeof value === 'string' && !value.startsWith('s3://')
    ? posix.join(value.replaceAll('\\', '/'), '.')
    : undefined;

/**
 * Reads a function's layers. A `Ref` to a layer is read as written, because resolving the `Ref` would prompt the user
 * for the layer's ARN.
 */
function readLayers(template: Template, layers: Section): Layer[] {
  const chosen = template.chosen(layers.raw);
  return (isList(chosen) ? chosen : [chosen]).flatMap((written, index) => {
    const item = template.chosen(written);
    const id = fieldOf(item, 'Ref');
    if (item == null || id === 'AWS::NoValue') return [];
    if (typeof id === 'string' && template.typeOf(id) === LAYER) {
      const properties = template.properties(id, 'LayerVersion');
      const path = localPath(properties.get('ContentUri'));
      properties.skip('LayerName', 'Description', 'LicenseInfo', 'RetentionPolicy');
      properties.skip('CompatibleRuntimes', 'CompatibleArchitectures');
      properties.reportRest();
      const method = template.resource(id).get('Metadata').get('BuildMethod');
      if (method.text() === 'makefile')
        method.report('the build is not run; ContentUri must hold its result');
      if (path !== undefined)
        return [{ path, isSource: method.isSet && method.text() !== 'makefile', origin: id }];
    }
    layers.reading.report(`${layers.path}[${index}]`, EFFECTS.layer);
    return [];
  });
}
