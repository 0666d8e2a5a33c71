/** Describes fsched's plan and the framework's package in the same terms. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import yauzl from 'yauzl';
import { bundleCode } from '../../../cli/projects/packaging/bundles.ts';
import { readProject } from '../../../cli/projects/read-project.ts';
import { MANIFEST } from '../../../cli/projects/reading/patterns.ts';
import { projectTree } from '../../../cli/projects/reading/project-tree.ts';
import { LAYERS_DIRECTORY } from '../../../protocols/schema/function.ts';
import { contentsOf, type Files } from '../../unit/cli/projects/on-disk.ts';
import { scratch } from '../builders/directories.ts';
import type { Flags, Json } from './framework.ts';

const sorted = (items: readonly unknown[]): string[] => items.map((item) => JSON.stringify(item)).sort();

/** Leaves out the manifests, which fsched packs whatever the patterns say. */
const comparable = (files: Files): Files =>
  Object.fromEntries(Object.entries(files).filter(([path]) => !MANIFEST.test(path)));

export async function plannedView(
  directory: string,
  flags: Flags,
  environment: Readonly<Record<string, string>>,
  file = 'serverless.yml',
) {
  const project = { root: realpathSync(directory), file };
  const read = (path: string) =>
    existsSync(join(directory, path)) ? readFileSync(join(directory, path)) : null;
  const given = {
    answers: new Map(),
    overridden: new Set<string>(),
    directoryName: 'shop',
    file: project.file,
  };
  const { plan, questions, findings } = readProject({
    matches: () => true,
    ...given,
    ...flags,
    read,
    has: (path) => read(path) !== null,
    isElf: projectTree(directory).isElf,
    environment,
  });
  assert.deepEqual(questions, []);
  assert.ok(plan);
  const functions: Json = {};
  for (const { name, config, code } of plan.functions) {
    assert.ok(code.type === 'path');
    using output = scratch({});
    const bundle = await bundleCode(code, project, output.path);
    const files = { ...(bundle.endsWith('.zip') ? await unzipped(bundle) : contentsOf(bundle)) };
    // Unless a pattern includes it, fsched lists the .env file that the framework would pack.
    if (findings.some(({ path }) => path === '.env')) files['.env'] = String(read('.env'));
    const { AWS_REGION: _, AWS_DEFAULT_REGION: __, ...variables } = config.environment ?? {};
    functions[name] = {
      handler: config.handler,
      runtime: config.runtime,
      variables,
      // Without a stated limit fsched's own default applies, so compare with the framework's.
      megabytes: (config.memory_bytes ?? 2 ** 30) / 2 ** 20,
      seconds: config.time_limit_seconds ?? 6,
      reserved: config.max_running,
      url: config.url,
      files: comparable(files),
      requirements: files['requirements.txt']?.split('\n').filter(Boolean),
    };
  }
  const routes = plan.http?.routes.map((each) => [
    each.method,
    each.path,
    each.functionName,
    each.payload,
    each.access,
  ]);
  const schedules = plan.schedules.map((each) => [each.functionName, each.cron, each.paused, each.event]);
  return { functions, routes: sorted(routes ?? []), schedules: sorted(schedules) };
}

async function unzipped(path: string): Promise<Files> {
  const zip = await promisify<string, yauzl.Options, yauzl.ZipFile>(yauzl.open)(path, { autoClose: false });
  const entries: yauzl.Entry[] = [];
  await new Promise((resolve) => zip.on('entry', (entry) => entries.push(entry)).on('end', resolve));
  const files: Record<string, string> = {};
  for (const entry of entries.filter(({ fileName }) => !fileName.endsWith('/'))) {
    const stream = await promisify<yauzl.Entry, NodeJS.ReadableStream>(zip.openReadStream.bind(zip))(entry);
    files[entry.fileName] = Buffer.concat((await Array.fromAsync(stream)) as Buffer[]).toString();
  }
  zip.close();
  return files;
}

export async function packagedView(directory: string) {
  const output = (name: string) => join(directory, '.serverless', name);
  const template = JSON.parse(readFileSync(output('cloudformation-template-update-stack.json'), 'utf8'));
  const { Resources: resources, Conditions: conditions, Parameters: parameters } = template;
  const all = (type: string): Json[] =>
    Object.values<Json>(resources)
      .filter(
        ({ Type, Condition }) =>
          Type === type && (!Condition || new Set(conditions[Condition]['Fn::Equals']).size === 1),
      )
      .map(({ Properties }) => Properties);
  const target = (data: Json): string =>
    resources[/\w+LambdaFunction\b/.exec(JSON.stringify(data))?.[0] ?? ''].Properties.FunctionName;
  const textOf = (value: Json): string =>
    value.Ref === undefined ? String(value) : (parameters?.[value.Ref]?.Default ?? target(value));
  const pathOf = ({ Ref }: Json): string =>
    Ref === undefined
      ? ''
      : `${pathOf(resources[Ref].Properties.ParentId)}/${resources[Ref].Properties.PathPart}`;
  const access = (type = 'NONE', hasKey = false) => (type === 'NONE' && !hasKey ? 'public' : 'token');

  const state = JSON.parse(readFileSync(output('serverless-state.json'), 'utf8')).service;
  const functions: Json = {};
  for (const each of all('AWS::Lambda::Function')) {
    const name = each.FunctionName;
    const { module = '.', package: own } = Object.values<Json>(state.functions).find(
      (one) => one.name === name,
    );
    const files = { ...(await unzipped(output(basename(each.Code.S3Key)))) };
    for (const { Ref } of each.Layers ?? []) {
      const layer = await unzipped(output(basename(resources[Ref].Properties.Content.S3Key)));
      for (const [path, text] of Object.entries(layer)) files[`${LAYERS_DIRECTORY}/${path}`] = text;
    }
    const installed = output(join(own?.artifact ? module : '.', 'requirements.txt'));
    const url = all('AWS::Lambda::Url').find((one) => target(one.TargetFunctionArn) === name);
    const variables = Object.entries(each.Environment?.Variables ?? {}).map(([key, value]) => [
      key,
      textOf(value),
    ]);
    functions[name] = {
      handler: each.Handler,
      runtime: each.Runtime,
      variables: Object.fromEntries(variables),
      megabytes: each.MemorySize,
      seconds: each.Timeout,
      reserved: each.ReservedConcurrentExecutions,
      url: url && access(url.AuthType),
      files: comparable(files),
      requirements: existsSync(installed)
        ? readFileSync(installed, 'utf8').split('\n').filter(Boolean)
        : undefined,
    };
  }
  const rest = all('AWS::ApiGateway::Method')
    .filter((each) => each.Integration.Type === 'AWS_PROXY')
    .map((each) => [
      each.HttpMethod,
      pathOf(each.ResourceId) || '/',
      target(each.Integration.Uri),
      '1.0',
      access(each.AuthorizationType, each.ApiKeyRequired),
    ]);
  const http = all('AWS::ApiGatewayV2::Route').map((each) => {
    const integration = resources[each.Target['Fn::Join'][1][1].Ref].Properties;
    const route = each.RouteKey === '$default' ? ['ANY', '$default'] : each.RouteKey.split(' ');
    return [
      ...route,
      target(integration.IntegrationUri),
      integration.PayloadFormatVersion,
      access(each.AuthorizationType),
    ];
  });
  const schedules = [...all('AWS::Events::Rule'), ...all('AWS::Scheduler::Schedule')].map((each) => {
    const { Arn, Input } = each.Target ?? each.Targets[0];
    return [target(Arn), each.ScheduleExpression, each.State === 'DISABLED', Input && JSON.parse(Input)];
  });
  return { functions, routes: sorted([...rest, ...http]), schedules: sorted(schedules) };
}
