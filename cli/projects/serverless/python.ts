/** The effects of serverless-python-requirements: a function's directory, and the file that declares its packages. */
import { posix } from 'node:path';
import { joinText, ProjectError } from '../reading/document.ts';
import type { Reading } from '../reading/reading.ts';
import type { Section } from '../reading/section.ts';
import { textAt } from './files.ts';
import { readPipOptions } from './pip-options.ts';
import type { Entry } from './plugins.ts';
import type { Service } from './service.ts';

const REQUIREMENTS = 'requirements.txt';

/**
 * fsched installs the nearest requirements.txt above the handler. If the plugin would install something else, that
 * file is replaced in the bundle.
 */
export function readPythonModule(
  service: Service,
  definition: Section,
  { handler, runtime }: Entry,
): { readonly path: string; readonly generated?: Readonly<Record<string, string>> } {
  if (!runtime?.startsWith('python') || !service.installsRequirements) return { path: '.' };
  const { reading } = definition;
  const isIndividual = service.root.get('package').get('individually').flag();
  const path = posix.join((isIndividual && definition.get('module').settled()) || '.', '.');
  const written = service.root.get('custom').get('pythonRequirements');
  const settings = written.value === true ? written.with({}) : written;
  const { directory, files } = readDeclaration(settings, path, handler);
  const options = readPipOptions(settings.get('pipCmdExtraArgs'), posix.join(path, directory));
  if (options.length > 0) {
    const file = posix.join(directory, 'pip.conf');
    const own = textAt(reading.inputs, posix.join(path, file)) ?? '';
    files[file] = joinText([own, '[install]', ...options, ''], '\n');
  }
  return Object.keys(files).length === 0 ? { path } : { path, generated: files };
}

/** Returns the files to replace in the module at `path`, and the directory of the one that declares the packages. */
function readDeclaration(
  settings: Section,
  path: string,
  handler: string,
): { readonly directory: string; readonly files: Record<string, string> } {
  const { reading } = settings;
  const read = (file: string) => textAt(reading.inputs, posix.join(path, file));
  const directories = handler.split(/[./]/).slice(0, -2);
  const found = [...directories, '']
    .map((_, depth) => posix.join(...directories.slice(0, depth), REQUIREMENTS))
    .filter((file) => read(file) !== undefined);
  const fileName = settings.get('fileName');
  const wanted = posix.join(fileName.settled() ?? REQUIREMENTS);
  const isPoetry = /^\s*requires\s*=\s*\[[^\]]*["']poetry/m.test(read('pyproject.toml') ?? '');
  const prefersOther =
    (isPoetry && settings.get('usePoetry').flag() !== false) ||
    (read('Pipfile') !== undefined && settings.get('usePipenv').flag() !== false);
  // A file that declares nothing is passed over, which leaves Poetry's or Pipenv's.
  if (prefersOther) return { directory: '.', files: Object.fromEntries(found.map((file) => [file, ''])) };
  const nearest = found.at(-1) ?? REQUIREMENTS;
  const directory = posix.dirname(nearest);
  if (read(wanted) === undefined) {
    if (wanted !== REQUIREMENTS && found.length > 0)
      fileName.warn(`there is no ${posix.join(path, wanted)}, so ${nearest} is installed`);
    return { directory, files: {} };
  }
  if (nearest === REQUIREMENTS && wanted === REQUIREMENTS) return { directory, files: {} };
  return { directory, files: { [nearest]: flattened(reading, posix.join(path, wanted)) } };
}

/** Returns a requirements file with the files that it includes in place, as the plugin reads it. */
function flattened(reading: Reading, file: string): string {
  const text = textAt(reading.inputs, file);
  if (text === undefined) throw new ProjectError(`there is no ${file}, which a requirements file includes`);
  const lines = text.split(/\r?\n/).map((line) => {
    const [, included] = /^\s*(?:-r\s*|--requirement[=\s]\s*)(\S+)/.exec(line) ?? [];
    if (included === undefined) return line;
    return reading.step(() => flattened(reading, posix.join(posix.dirname(file), included)));
  });
  return joinText(lines, '\n');
}
