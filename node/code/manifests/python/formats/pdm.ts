/** Translates the indexes and overrides in `[tool.pdm]`. */
import { listOf, type Table, tableAt } from '../../inputs.ts';
import { emptyTranslation, isPypi, refuseOthers, type Translation } from './translation.ts';

export function fromPdm(source: string, pyproject: Table, isLocked: boolean): Translation {
  const result = emptyTranslation();
  const pdm = tableAt(pyproject, 'tool', 'pdm');
  for (const index of listOf(pdm.source).map((each) => tableAt(each))) {
    refuseOthers(source, `the index ${index.name}`, index, [
      'name',
      'url',
      'type',
      ...(index.verify_ssl === false ? [] : ['verify_ssl']),
    ]);
    const option =
      index.type === 'find_links' ? 'find-links' : index.name === 'pypi' ? 'index-url' : 'extra-index-url';
    if (!isPypi(index.url)) result.options.push(`--${option} ${index.url}`);
  }
  const resolution = tableAt(pdm, 'resolution');
  // With a lock file, more settings are accepted. Those settings affect only dependency resolution, and the lock file
  // already contains the resolved versions.
  refuseOthers(source, '[tool.pdm.resolution]', resolution, [
    'overrides',
    ...(isLocked ? ['allow-prereleases', 'respect-source-order', 'exclude-newer'] : []),
  ]);
  const overrides = Object.entries(tableAt(resolution, 'overrides')).map(
    ([name, spec]) =>
      `${name}${String(spec)
        .replace(/^(?=\d)/, '==')
        .replace(/^(?=\w+[+:])/, ' @ ')}`,
  );
  if (overrides.length > 0) result.uv['override-dependencies'] = overrides;
  return result;
}
