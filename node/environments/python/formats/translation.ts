/** The declarations of other tools are translated to standard requirements and uv's settings. */
import { DependencyError, listOf, type Table } from '../../inputs.ts';

export interface Translation {
  readonly dependencies: string[];
  /** Lines of a requirements file that are options. */
  readonly options: string[];
  /** As in `[tool.uv]`. */
  readonly uv: { sources: Table; index?: Table[]; [key: string]: unknown };
  requiresPython?: string;
}

export const emptyTranslation = (): Translation => ({ dependencies: [], options: [], uv: { sources: {} } });

/** Projects often name PyPI explicitly. The nodes' mirror replaces it. */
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

/** The keys of a source that uv, Poetry and pylock.toml share. */
export const ORIGIN_KEYS = ['path', 'url', 'git', 'rev', 'tag', 'branch', 'subdirectory'];
