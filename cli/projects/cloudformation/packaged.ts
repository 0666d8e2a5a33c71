/** What `cdk synth` and `serverless package` write beside a template: its name, its region and its code. */
import { posix } from 'node:path';
import { readJson } from '../../../protocols/input/text.ts';
import { type Data, fieldOf, isMapping, ProjectError } from '../reading/document.ts';
import type { Inputs } from '../reading/reading.ts';

export interface Packaged {
  readonly stackName: string | undefined;
  readonly region: string | undefined;
  /** The local path of the object that the tool would upload to S3 under this key. */
  readonly artifact: (key: string) => string | undefined;
  /** Whether the tool would build this image itself. */
  readonly buildsImage: (uri: string) => boolean;
}

/** These files repeat the template, and can hold stack traces. */
const MAX_BYTES = 64 * 1024 ** 2;

/** Returns null for a template that neither tool wrote. */
export const readPackaged = (inputs: Inputs): Packaged | null => readAssembly(inputs) ?? readService(inputs);

function readAssembly(inputs: Inputs): Packaged | null {
  // A handwritten template may lie beside an application's cdk.out directory.
  const isSynthesized = inputs.file.endsWith('.template.json') && inputs.has('manifest.json');
  if (!isSynthesized || !(inputs.has('cdk.out') || inputs.has('../cdk.out'))) return null;
  const artifacts = Object.entries(mappingAt(load(inputs, 'manifest.json'), 'artifacts'));
  const [id, stack] =
    artifacts.find(([, each]) => textAt(each, 'properties.templateFile') === inputs.file) ?? [];
  const manifests = artifacts.flatMap(([, each]) =>
    textAt(each, 'type') === 'cdk:asset-manifest'
      ? [load(inputs, textAt(each, 'properties.file') ?? '')]
      : [],
  );
  const assets = (kind: string): Data[] => manifests.flatMap((each) => Object.values(mappingAt(each, kind)));
  const destinations = (asset: Data, key: string) =>
    Object.values(mappingAt(asset, 'destinations')).map((each) => textAt(each, key));
  const region = textAt(stack, 'environment')?.split('/').at(-1);
  return {
    stackName: textAt(stack, 'properties.stackName') ?? id ?? inputs.file.replace(/\..*/, ''),
    region: region === 'unknown-region' ? undefined : region,
    artifact: (key) =>
      textAt(
        assets('files').find((asset) => destinations(asset, 'objectKey').includes(key)),
        'source.path',
      ),
    buildsImage: (uri) =>
      assets('dockerImages').some((asset) => destinations(asset, 'imageTag').includes(uri.split(':').at(-1))),
  };
}

function readService(inputs: Inputs): Packaged | null {
  if (!inputs.file.startsWith('cloudformation-template-')) return null;
  const state = load(inputs, 'serverless-state.json');
  const service = fieldOf(state, 'service');
  if (service === undefined) return null;
  // The framework writes an object once, and then its path, such as {"$ref": "$[\"service\"][\"layers\"]"}.
  const child = (parent: Data, key: string): Data => {
    const value = fieldOf(parent, key);
    const path = textAt(value, '$ref')?.slice(3, -2).split('"]["');
    return path === undefined ? value : path.reduce(fieldOf, state);
  };
  const owners = ['functions', 'layers'].flatMap((key) => {
    const all = child(service, key);
    return Object.keys(isMapping(all) ? all : {}).map((name) => child(all, name));
  });
  // `provider.stage` ignores --stage. The directory in the bucket, PREFIX/SERVICE/STAGE/TIME, has the packaged stage.
  const stage =
    textAt(state, 'package.artifactDirectoryName')?.split('/').at(-2) ?? textAt(service, 'provider.stage');
  // An artifact that the service built itself stays where it is, relative to the service's directory.
  const prebuilt = [service, ...owners].flatMap((each) => textAt(child(each, 'package'), 'artifact') ?? []);
  return {
    stackName: `${textAt(service, 'service')}-${stage}`,
    region: textAt(service, 'provider.region'),
    artifact: (key) => {
      const name = posix.basename(key);
      const paths = prebuilt.filter((path) => posix.basename(path) === name);
      return [name, ...paths.map((path) => (posix.isAbsolute(path) ? path : posix.join('..', path)))].find(
        inputs.has,
      );
    },
    buildsImage: () => false,
  };
}

function load({ read }: Inputs, file: string): Data {
  const bytes = read(file, MAX_BYTES);
  const json = bytes && readJson(bytes);
  if (json?.ok === false) throw new ProjectError(`${file} ${json.error}`);
  return json?.value.value as Data;
}

function textAt(data: Data, path: string): string | undefined {
  const value = path.split('.').reduce(fieldOf, data);
  return typeof value === 'string' ? value : undefined;
}

function mappingAt(data: Data, key: string): Readonly<Record<string, Data>> {
  const value = fieldOf(data, key);
  return isMapping(value) ? value : {};
}
