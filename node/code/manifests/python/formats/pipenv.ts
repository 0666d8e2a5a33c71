/** Translates a Pipfile or its lock. */
import { listOf, type Table, tableAt } from '../../inputs.ts';
import { emptyTranslation, isPypi, refuseOthers, requirement, type Translation } from './translation.ts';

const PIPENV_KEYS = [
  'version',
  'extras',
  'markers',
  'index',
  'git',
  'ref',
  'path',
  'file',
  'subdirectory',
  'editable',
  'hashes',
];
const MARKER = /^(?:os_name|(?:sys|platform|python|implementation)_\w+)$/;

/**
 * Translates the `packages` and `indexes` of a Pipfile or Pipfile.lock. Only the first index is searched, unless a
 * package names its own index.
 */
export function fromPipenv(source: string, packages: Table, indexes: unknown): Translation {
  const result = emptyTranslation();
  const [first = {}, ...rest] = listOf(indexes).map((each) => tableAt(each));
  if (!isPypi(first.url)) result.options.push(`--index-url ${first.url}`);
  for (const { url, verify_ssl } of [first, ...rest])
    if (verify_ssl === false && URL.canParse(String(url)))
      result.options.push(`--trusted-host ${new URL(String(url)).host}`);
  for (const [name, value] of Object.entries(packages)) {
    const entry: Table = typeof value === 'string' ? { version: value } : tableAt(value);
    const markers = Object.keys(entry).filter((key) => MARKER.test(key));
    refuseOthers(source, name, entry, [...PIPENV_KEYS, ...markers]);
    const { version = '*', git, ref, path, file, subdirectory } = entry;
    const specifier = String(version)
      .replace(/^\*$/, '')
      .replace(/^(?=\d)/, '==');
    const { extras, markers: marker, index: indexName } = entry;
    result.dependencies.push(
      requirement(name, extras, specifier, [marker, ...markers.map((key) => `${key} ${entry[key]}`)]),
    );
    const index = rest.find((each) => each.name === indexName);
    const location = String(path ?? file);
    if (git) result.uv.sources[name] = { git: String(git).replace(/^git\+/, ''), rev: ref, subdirectory };
    else if (path ?? file)
      result.uv.sources[name] = /^https?:/.test(location)
        ? { url: location }
        : { path: location.replace(/^file:(?:\/\/)?/, '') };
    else if (index !== undefined && !(isPypi(index.url) && isPypi(first.url))) {
      result.uv.sources[name] = { index: index.name };
      result.uv.index = rest.map(({ name, url }) => ({ name, url, explicit: true }));
    }
  }
  return result;
}
