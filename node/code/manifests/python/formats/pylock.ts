/** Translates pylock.toml. */
import { DependencyError, listOf, pick, type Table, tableAt } from '../../inputs.ts';
import { emptyTranslation, isPypi, ORIGIN_KEYS, requirement, type Translation } from './translation.ts';

/**
 * Translates a pylock.toml (PEP 751) to requirements. Package files are identified by hash, so that any mirror can
 * serve them.
 */
export function fromPylock(source: string, lock: Table): Translation {
  if (!/^1\./.test(String(lock['lock-version'])))
    throw new DependencyError(
      `${source} has lock-version ${lock['lock-version']}, but builds read version 1`,
    );
  const result = emptyTranslation();
  const options = new Set<string>();
  if (typeof lock['requires-python'] === 'string') result.requiresPython = lock['requires-python'];
  for (const entry of listOf(lock.packages).map((each) => tableAt(each))) {
    const name = String(entry.name);
    const vcs = tableAt(entry, 'vcs');
    const files = pylockFiles(entry);
    const origin =
      'vcs' in entry
        ? { git: vcs.url, rev: vcs['commit-id'], subdirectory: vcs.subdirectory }
        : (entry.directory ?? entry.archive);
    if (origin !== undefined) result.uv.sources[name] = pick(tableAt(origin), ORIGIN_KEYS);
    if (!isPypi(entry.index)) options.add(`--extra-index-url ${entry.index}`);
    for (const { path } of files)
      if (typeof path === 'string') options.add(`--find-links ./${path.replace(/[^/]*$/, '')}`);
    const line = requirement(name, [], origin === undefined ? `==${entry.version}` : '', [
      pylockMarker(lock, entry),
    ]);
    result.dependencies.push([line, ...pylockHashes(entry).map((hash) => `--hash=${hash}`)].join(' '));
  }
  result.options.push(...options);
  return result;
}

const pylockFiles = (entry: Table): Table[] =>
  [entry.sdist, entry.wheels].flatMap(listOf).map((file) => tableAt(file));

export const pylockHashes = (entry: Table): string[] =>
  pylockFiles(entry).flatMap((file) =>
    listOf(tableAt(file, 'hashes').sha256).map((hash) => `sha256:${hash}`),
  );

/**
 * Returns a package's marker, with each condition on extras or dependency groups replaced by a constant condition.
 * Installers do not accept conditions on extras or groups in a requirement.
 */
export function pylockMarker(lock: Table, { marker }: Table): string | undefined {
  if (typeof marker !== 'string') return undefined;
  return marker.replace(
    /['"]([\w.-]{1,100})['"] (not )?in (extras|dependency_groups)/g,
    (_, name, not, set) => {
      const isSelected = set === 'dependency_groups' && listOf(lock['default-groups']).includes(name);
      return `os_name ${isSelected === !not ? '!=' : '=='} "none"`;
    },
  );
}
