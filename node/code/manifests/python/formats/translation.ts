/** Another tool's dependency declaration, translated to standard requirements and uv settings. */
import { DependencyError, listOf, type Table } from '../../inputs.ts';

export interface Translation {
  readonly dependencies: string[];
  /** Option lines for the requirements file. */
  readonly options: string[];
  /** Settings in the format of `[tool.uv]`. */
  readonly uv: { sources: Table; index?: Table[]; [key: string]: unknown };
  requiresPython?: string;
}

export const emptyTranslation = (): Translation => ({ dependencies: [], options: [], uv: { sources: {} } });

/**
 * Whether a URL is absent or points to PyPI. Projects often name PyPI explicitly, but a build then still uses the
 * package mirror that is configured on the node.
 */
export const isPypi = (url: unknown): boolean =>
  url == null || /^https?:\/\/pypi\.(?:python\.)?org(?:[/:]|$)/.test(String(url));

export function refuseOthers(source: string, owner: string, table: Table, known: readonly string[]): void {
  const key = Object.keys(table).find((each) => !known.includes(each));
  if (key !== undefined)
    throw new DependencyError(
      `${source} sets "${key}" for ${owner}, which is not supported: remove it, or export a requirements.txt`,
    );
}

export function requirement(
  name: string,
  extras: unknown,
  specifier: string,
  markers: readonly unknown[],
): string {
  const conditions = markers.filter(Boolean).map((marker) => `(${marker})`);
  const list = listOf(extras).join(',');
  return `${name}${list && `[${list}]`}${specifier}${conditions.length > 0 ? ` ; ${conditions.join(' and ')}` : ''}`;
}

/** The keys that describe a package source in uv, Poetry and pylock.toml alike. */
export const ORIGIN_KEYS = ['path', 'url', 'git', 'rev', 'tag', 'branch', 'subdirectory'];
