/** The code of a function in serverless.yml: its directory or artifact, package patterns and layers. */
import { posix } from 'node:path';
import { EFFECTS } from '../aws/lambda-parts.ts';
import { isAdapterLayer } from '../aws/web-adapter.ts';
import { reachesOutside } from '../packaging/outside-files.ts';
import { goMakeRecipe } from '../packaging/recipes.ts';
import { type Data, fieldOf, isList, isMapping } from '../reading/document.ts';
import { namedBy, selectedBy, withSearchEffects } from '../reading/patterns.ts';
import type { Code, Layer } from '../reading/plan.ts';
import { treeOf } from '../reading/project-tree.ts';
import type { Section } from '../reading/section.ts';
import { hasValue } from '../reading/verdicts.ts';
import { textAt } from './files.ts';
import { checkGeneratedHandler, type Entry, isBundled } from './plugins.ts';
import { readPythonModule } from './python.ts';
import { PACKAGE_FIRST } from './script.ts';
import { logicalNameOf, type Service } from './service.ts';

/** The framework's default exclusions, apart from those that apply to every bundle. */
const DEFAULT_EXCLUSIONS = ['.gitignore', 'npm-debug.log', 'yarn-*.log', '.serverless_plugins/**'];

export function readCode(service: Service, definition: Section, entry: Entry): Code {
  const shared = service.root.get('package');
  const own = definition.get('package');
  const isOwn = own.get('individually').flag() === true;
  const isIndividual = shared.get('individually').flag() === true || isOwn;
  const artifact = (isOwn ? own.get('artifact') : own.get('artifact').or(shared.get('artifact'))).settled();
  const layers = readLayers(service, layersOf(service, definition));
  if (artifact !== undefined) return { type: 'path', path: artifact, layers, patterns: [] };
  checkGeneratedHandler(service, definition, entry);
  const { reading } = definition;
  if ((reading.inputs.runtime ?? entry.runtime) === 'go1.x')
    requireProgram(definition.get('handler'), entry.handler);
  const bundled = isBundled(service, definition, entry);
  const layerPaths = service.root
    .get('layers')
    .entries()
    .flatMap(([, layer]) => reading.unasked(() => layer.get('path').settled()) ?? []);
  // The framework ignores a function's patterns unless it is packaged individually.
  const read = (isForSources: boolean) =>
    readPatterns(service, isIndividual ? own : undefined, layerPaths, isForSources);
  const patterns = read(bundled);
  for (const each of isIndividual ? [shared, own] : [shared]) warnOfUnmatched(each, '.', bundled);
  if (!isIndividual)
    for (const ignored of ['exclude', 'include', 'patterns'].map((key) => own.get(key)).filter(hasValue))
      ignored.warn('not applied, as in the framework, without "individually: true"');
  const source = readPythonModule(service, definition, entry);
  const dotenv = posix.join(source.path, '.env');
  const isOmitted = (selectedBy(patterns)(dotenv) ?? !bundled) && !namedBy(patterns)(dotenv);
  if (isOmitted && textAt(reading.inputs, dotenv) !== undefined)
    reading.report(dotenv, 'not packed by default; if the code reads it, name it in package.patterns');
  return { type: 'path', ...source, layers, patterns, ...(bundled && { privatePatterns: read(false) }) };
}

function requireProgram(handler: Section, path: string): void {
  const tree = treeOf(handler.reading.inputs);
  if (!tree.has(path) && goMakeRecipe(path, tree) === null)
    handler.refuse(
      `there is no program ${path}; compile it with "GOOS=linux CGO_ENABLED=0 go build -o ${path} FILE.go", after "go mod init IMPORT_PATH && go mod tidy" if the sources are in no module`,
    );
}

/**
 * Returns the patterns in the framework's order. As there, a repeated pattern counts only in its first place.
 * @param own the `package` of the function or layer, whose patterns follow the service's
 */
function readPatterns(
  service: Service,
  own: Section | undefined,
  layerPaths: readonly string[],
  bundled: boolean,
): string[] {
  const shared = service.root.get('package');
  const written = (section: Section | undefined, isExcluding = false): string[] => {
    const patterns = (section?.texts() ?? []).map((glob) => (isExcluding ? negated(glob) : glob));
    // A bundler follows imports into excluded sources, so the service's directory keeps its excluded files.
    const applied = patterns.filter((glob) => !bundled || !/^!(?!\.\.\/)/.test(glob));
    if (applied.length < patterns.length)
      section?.report(
        'with a bundler, it excludes only files that look private; exclude others with .fschedignore',
      );
    return applied;
  };
  const plugins = service.root.get('plugins');
  const localPlugins = isMapping(plugins.value) ? (plugins.get('localPath').texts() ?? []) : [];
  const exclusions = [
    ...[...DEFAULT_EXCLUSIONS, ...localPlugins].map(negated),
    ...written(shared.get('exclude'), true),
    ...layerPaths.map((path) => `!${posix.join(path, '**')}`),
    ...(service.variables.usesDotenv ? ['!.env*'] : []),
    ...written(own?.get('exclude'), true),
  ];
  const others = [shared, own].flatMap((each) => [
    ...written(each?.get('include')),
    ...written(each?.get('patterns')),
  ]);
  return [...new Set(exclusions), ...withSearchEffects([...new Set(others)])];
}

/** Names each pattern of a `package` that matches no file. The usual cause is a directory's name without `/**`. */
function warnOfUnmatched(settings: Section, directory: string, bundled: boolean): void {
  const { reading } = settings;
  const matches = (pattern: string): boolean => reading.inputs.matches(directory, pattern.replace(/^!/, ''));
  for (const key of ['exclude', 'include', 'patterns'])
    for (const written of settings.get(key).texts() ?? []) {
      const patterns = key === 'exclude' ? [negated(written)] : withSearchEffects([written]);
      const excludes = patterns[0]?.startsWith('!');
      if ((bundled && excludes) || patterns.some(matches)) continue;
      const content = `${written.replace(/\/+$/, '')}/**`;
      reading.warn(
        `${settings.get(key).path} (${written})`,
        `it matches no file, so it ${excludes ? 'excludes' : 'adds'} nothing${matches(content) ? `; for the directory's content, write "${content}"` : ''}`,
      );
    }
}

const negated = (glob: string): string => (glob.startsWith('!') ? glob.slice(1) : `!${glob}`);

const layersOf = (service: Service, definition: Section): Section =>
  definition.get('layers').raw ? definition.get('layers') : service.provider.get('layers');

/** Returns the items of `layers`, after variables and `Fn::If`. The ARN of a layer is not asked for. */
function itemsOf(service: Service, layers: Section): Data[] {
  const { reading } = layers;
  const chosen = (written: Data): Data => {
    const data = reading.unasked(() => service.variables.expand(written)) ?? written;
    const branches = fieldOf(data, 'Fn::If');
    if (!isList(branches)) return data;
    const holds = () => service.holds(layers.with(branches[0]));
    return reading.step(() => {
      // A choice between layers that are only listed needs no value.
      const staysOpen =
        reading.unasked(holds) === undefined && !mayBeIncluded(service, branches.slice(1).flatMap(listOf));
      return staysOpen ? data : chosen(branches[holds() ? 1 : 2]);
    });
  };
  const listOf = (written: Data): Data[] => {
    const items = chosen(written);
    return (isList(items) ? items : [items]).map(chosen);
  };
  return listOf(service.variables.expand(layers.raw));
}

const mayBeIncluded = (service: Service, items: readonly Data[]): boolean =>
  service.root.get('layers').keys().length > 0 || items.some(isAdapterLayer);

/** Lists the layers that `resources` gives a function, if they can neither be nor replace a layer that fsched includes. */
export function checkLayerOverride(service: Service, layers: Section | undefined): void {
  if (layers === undefined) return;
  if (service.root.get('layers').keys().length > 0 || itemsOf(service, layers).some(isAdapterLayer))
    layers.warn(`not applied; give them as the function's "layers", or ${PACKAGE_FIRST}`);
  else layers.report(EFFECTS.layer);
}

export const hasAdapterLayer = (service: Service, definition: Section): boolean =>
  itemsOf(service, layersOf(service, definition)).some(isAdapterLayer);

/**
 * Reads a function's layers. A `Ref` to a layer is read as written, because resolving the `Ref` would prompt the user
 * for the layer's ARN.
 */
function readLayers(service: Service, layers: Section): Layer[] {
  const local = service.root.get('layers').entries();
  return itemsOf(service, layers).flatMap((item, index) => {
    const id = service.variables.expand(fieldOf(item, 'Ref'));
    if (item == null || id === 'AWS::NoValue') return [];
    const [, layer] = local.find(([key]) => `${logicalNameOf(key)}LambdaLayer` === id) ?? [];
    if (layer === undefined) {
      // The layer of serverless-python-requirements holds the dependencies, which fsched installs anyway.
      if (id !== 'PythonRequirementsLambdaLayer' && !isAdapterLayer(item))
        layers.reading.report(`${layers.path}[${index}]`, EFFECTS.layer);
      return [];
    }
    service.generated(String(id), 'layer');
    const artifact = layer.get('package').get('artifact').settled();
    if (artifact !== undefined) return [{ path: posix.join(artifact, '.'), origin: layer.path }];
    const patterns = readPatterns(service, layer.get('package'), [], false);
    warnOfUnmatched(layer.get('package'), layer.get('path').required(), false);
    for (const own of ['include', 'patterns'].map((key) => layer.get('package').get(key)))
      if (reachesOutside(own.texts() ?? []))
        own.report(
          "files outside the layer's path are left out; the framework packs them under truncated names",
        );
    return [{ path: posix.join(layer.get('path').required(), '.'), patterns, origin: layer.path }];
  });
}
