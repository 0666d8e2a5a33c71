/** Pinned versions and Git commits: read from the installers and from lock files, and applied to requirements. */
import { listOf, type Table, tableAt, withoutCredentials } from '../inputs.ts';
import { normalizeName } from './specifiers.ts';

export interface Pins {
  /** Lines of a constraints file. */
  readonly versions: string[];
  /** Lines of the form `git+URL@COMMIT`. With ` REFERENCE` appended, a pin applies only to that branch or tag. */
  readonly commits: string[];
}

const GIT_URL = /git\+(\w+:\/\/[^/\s]*\/[^@#\s]+)(?:@([^#\s]+))?/;
const repositoryOf = (line: string): string =>
  withoutCredentials(GIT_URL.exec(line)?.[1] ?? '').replace(/\.git$/, '');

/** Reads the output of `uv pip compile` or `pip freeze`. Paths and other URLs are already fixed by the manifest. */
export function parseFrozen(text: string): Pins {
  const lines = text.split('\n');
  const versions = lines.flatMap((line) => {
    const [, name, version] = /^([\w.-]+)(==[^\s;]+)/.exec(line) ?? [];
    return name === undefined ? [] : [`${normalizeName(name)}${version}`];
  });
  const commits = lines.flatMap((line) => GIT_URL.exec(withoutCredentials(line))?.[0] ?? []);
  return { versions: versions.sort(), commits: commits.sort() };
}

/** Reads uv.lock or poetry.lock. As constraints, their pins work with both installers and with any mirror. */
export function parseLockFile(lock: Table, withHashes: boolean): Pins {
  const pins: Pins = { versions: [], commits: [] };
  for (const entry of listOf(lock.package).map((entry) => tableAt(entry))) {
    const source = tableAt(entry, 'source');
    if (typeof source.git === 'string') {
      const query = new URL(source.git).searchParams;
      const reference = query.get('rev') ?? query.get('tag') ?? query.get('branch') ?? 'HEAD';
      pins.commits.push(`git+${source.git.replace(/(?:\?.*)?#/, '@')} ${reference}`);
    }
    if (source.type === 'git')
      pins.commits.push(`git+${source.url}@${source.resolved_reference} ${source.reference}`);
    if ('source' in entry && !('registry' in source)) continue;
    const markers = listOf(entry['resolution-markers'] ?? tableAt(entry, 'markers').main ?? entry.markers)
      .filter((marker) => typeof marker === 'string')
      .map((marker) => `(${marker})`);
    const hashes = [entry.sdist, entry.wheels, entry.files]
      .flatMap(listOf)
      .flatMap((file) => tableAt(file).hash ?? []);
    const words = [`${entry.name}==${entry.version}`];
    if (markers.length > 0) words.push(';', markers.join(' or '));
    if (withHashes) words.push(...hashes.map((hash) => `--hash=${hash}`));
    pins.versions.push(words.join(' '));
  }
  return pins;
}

/** Replaces the branch or tag of a Git requirement, unless its repository is pinned at several commits. */
export function pinCommit(line: string, commits: readonly string[]): string {
  const reference = GIT_URL.exec(line)?.[2] ?? 'HEAD';
  const pins = commits.filter(
    (pin) => repositoryOf(pin) === repositoryOf(line) && (pin.split(' ')[1] ?? reference) === reference,
  );
  const [commit, other] = new Set(pins.map((pin) => GIT_URL.exec(pin)?.[2]));
  return commit === undefined || other !== undefined ? line : line.replace(GIT_URL, `git+$1@${commit}`);
}
