/**
 * Reads pinned versions and Git commits from installer output and lock files, and applies the pins to requirements.
 */
import { listOf, type Table, tableAt, withoutCredentials } from '../../manifests/inputs.ts';
import { pylockHashes, pylockMarker } from '../../manifests/python/formats/pylock.ts';
import { normalizeName } from '../../manifests/python/specifiers.ts';

export interface Pins {
  /** Lines of a constraints file. */
  readonly versions: string[];
  /** Lines of the form `git+URL@COMMIT`. With ` REFERENCE` appended, a pin applies only to that branch or tag. */
  readonly commits: string[];
}

const GIT_URL = /git\+(\w+:\/\/[^/\s]*\/[^@#\s]+)(?:@([^#\s]+))?/;
const repositoryOf = (line: string): string =>
  withoutCredentials(GIT_URL.exec(line)?.[1] ?? '').replace(/\.git$/, '');

/**
 * Reads the pins in the output of `uv pip compile` or `pip freeze`. Paths and URLs other than Git URLs need no pin,
 * because the dependency manifest already determines those packages.
 */
export function parseFrozen(text: string): Pins {
  const lines = text.split('\n');
  const versions = lines.flatMap((line) => {
    const [, name, version] = /^([\w.-]+)(==[^\s;]+)/.exec(line) ?? [];
    return name === undefined ? [] : [`${normalizeName(name)}${version}`];
  });
  const commits = lines.flatMap((line) => GIT_URL.exec(withoutCredentials(line))?.[0] ?? []);
  return { versions: versions.sort(), commits: commits.sort() };
}

/**
 * Reads the pins in a uv, Poetry, PDM or Pipenv lock file, or in a pylock.toml. The pins are used as constraints, so
 * they work with any mirror.
 */
export function parseLockFile(lock: Table, withHashes: boolean): Pins {
  const pins: Pins = { versions: [], commits: [] };
  const pin = (name: unknown, version: unknown, markers: unknown, hashes: readonly unknown[]): void => {
    const conditions = listOf(markers).flatMap((marker) => (typeof marker === 'string' ? `(${marker})` : []));
    const words = [`${name}==${version}`];
    if (conditions.length > 0) words.push(';', conditions.join(' or '));
    if (withHashes) words.push(...hashes.map((hash) => `--hash=${hash}`));
    pins.versions.push(words.join(' '));
  };
  for (const entry of listOf(lock.package).map((entry) => tableAt(entry))) {
    const source = tableAt(entry, 'source');
    if (typeof source.git === 'string') {
      const query = new URL(source.git).searchParams;
      const reference = query.get('rev') ?? query.get('tag') ?? query.get('branch') ?? 'HEAD';
      pins.commits.push(`git+${source.git.replace(/(?:\?.*)?#/, '@')} ${reference}`);
    }
    if (source.type === 'git')
      pins.commits.push(`git+${source.url}@${source.resolved_reference} ${source.reference}`);
    if (entry.git) pins.commits.push(`git+${entry.git}@${entry.revision} ${entry.ref ?? 'HEAD'}`);
    const isFromIndex =
      'source' in entry
        ? 'registry' in source || source.type === 'legacy'
        : !(entry.git ?? entry.path ?? entry.url);
    if (!isFromIndex) continue;
    const markers =
      entry['resolution-markers'] ?? tableAt(entry, 'markers').main ?? entry.markers ?? entry.marker;
    const files = [entry.sdist, entry.wheels, entry.files].flatMap(listOf);
    // A constraint cannot depend on an extra.
    const conditions = listOf(markers).some((marker) => /\bextra\b/.test(String(marker))) ? [] : markers;
    pin(
      entry.name,
      entry.version,
      conditions,
      files.flatMap((file) => tableAt(file).hash ?? []),
    );
  }
  for (const entry of listOf(lock.packages).map((entry) => tableAt(entry))) {
    const vcs = tableAt(entry, 'vcs');
    if (vcs.url) pins.commits.push(`git+${vcs.url}@${vcs['commit-id']}`);
    else if (!(entry.directory ?? entry.archive))
      pin(entry.name, entry.version, pylockMarker(lock, entry), pylockHashes(entry));
  }
  // The development packages of a Pipfile.lock can pin the provided AWS SDK.
  for (const [name, value] of Object.entries({ ...tableAt(lock, 'develop'), ...tableAt(lock, 'default') })) {
    const { git, ref, version, markers, hashes } = tableAt(value);
    if (git) pins.commits.push(`git+${String(git).replace(/^git\+/, '')}@${ref}`);
    else if (version) pin(name, String(version).replace(/^==/, ''), markers, listOf(hashes));
  }
  return pins;
}

/** Returns NAME==VERSION for each pinned version, and the commit for each Git pin. */
export const describePins = ({ versions, commits }: Pins): string[] => [
  ...versions.map((line) =>
    line.replace(/^([^=]+)(\S+).*/, (_, name, version) => normalizeName(name) + version),
  ),
  ...commits.map((line) => `commit ${GIT_URL.exec(line)?.[2]}`),
];

/**
 * Replaces the branch or tag of a Git requirement with the pinned commit. Returns the line unchanged unless exactly
 * one pinned commit applies.
 */
export function pinCommit(line: string, commits: readonly string[]): string {
  const reference = GIT_URL.exec(line)?.[2] ?? 'HEAD';
  const pins = commits.filter(
    (pin) => repositoryOf(pin) === repositoryOf(line) && (pin.split(' ')[1] ?? reference) === reference,
  );
  const [commit, other] = new Set(pins.map((pin) => GIT_URL.exec(pin)?.[2]));
  return commit === undefined || other !== undefined ? line : line.replace(GIT_URL, `git+$1@${commit}`);
}
