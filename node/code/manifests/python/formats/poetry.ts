/** Translates `[tool.poetry]`. */
import { DependencyError, listOf, pick, type Table, tableAt } from '../../inputs.ts';
import { normalizeName, parseRequirement } from '../specifiers.ts';
import {
  emptyTranslation,
  isPypi,
  ORIGIN_KEYS,
  refuseOthers,
  requirement,
  type Translation,
} from './translation.ts';

/** Translates one alternative of a Poetry constraint, such as `^1.2` or `>=1 <3`, to PEP 440 clauses. */
export function poetryClauses(constraint: string): string[] {
  const clauses =
    constraint
      .slice(0, 256)
      .replace(/([<>=!~^]) +/g, '$1')
      .match(/[^\s,]+/g) ?? [];
  return clauses.flatMap((clause) => {
    const [, operator = '', version = ''] = /^([<>=!~^]*)(.*)$/.exec(clause) ?? [];
    if (version === '*') return [];
    if (operator !== '^' && operator !== '~') return `${operator.replace(/^=?$/, '==')}${version}`;
    const release = (/\d+(?:\.\d+)*/.exec(version)?.[0] ?? '0').split('.').map(Number);
    const last = Math.min(release.length, operator === '~' ? 2 : 3) - 1;
    const firstNonZero = release.findIndex(Boolean);
    const bumped = operator === '^' && firstNonZero >= 0 ? Math.min(firstNonZero, last) : last;
    return [
      `>=${version.replace(/\.\*$/, '')}`,
      `<${[...release.slice(0, bumped), (release[bumped] ?? 0) + 1].join('.')}`,
    ];
  });
}

function pythonMarker(constraint: string): string {
  const compare = (clause: string): string =>
    clause.replace(
      /^(\W+)(.*)/,
      (_, operator, version) =>
        `python${/\d\.\d+\.\d/.test(version) ? '_full' : ''}_version ${operator} "${version}"`,
    );
  return constraint
    .split(/\|\|?/)
    .map((each) => poetryClauses(each).map(compare).join(' and '))
    .join(' or ');
}

const POETRY_KEYS = [
  ...ORIGIN_KEYS,
  'version',
  'extras',
  'markers',
  'python',
  'platform',
  'optional',
  'develop',
  'source',
];

/**
 * Translates `[tool.poetry]`. If `[project]` lists the dependencies, `[tool.poetry]` only adds their sources and
 * narrows their versions.
 */
export function fromPoetry(source: string, pyproject: Table, isLocked: boolean): Translation {
  const result = emptyTranslation();
  const poetry = tableAt(pyproject, 'tool', 'poetry');
  const { python, ...declared } = tableAt(poetry, 'dependencies');
  const listed = tableAt(pyproject, 'project').dependencies;
  const names = listOf(listed).map((line) => parseRequirement(String(line).trim())?.name);
  // Poetry installs an optional dependency by default unless the dependency is listed in an extra.
  const inExtras = Object.values(tableAt(poetry, 'extras'))
    .flatMap(listOf)
    .map((name) => normalizeName(String(name)));
  const indexes = listOf(poetry.source).map((each) => tableAt(each));
  const primary = indexes.filter(
    ({ priority = 'primary', secondary }) => !secondary && /primary|default/.test(String(priority)),
  );
  const base = primary.at(-1);
  if (!isPypi(base?.url)) result.options.push(`--index-url ${base?.url}`);
  const others = indexes.filter((index) => index !== base && !isPypi(index.url));
  if (others.length > 0)
    result.uv.index = others.map(({ name, url, priority }) => ({
      name,
      url,
      explicit: priority === 'explicit',
    }));
  if (typeof python === 'string' && !python.includes('|'))
    result.requiresPython = poetryClauses(python).join(',');
  for (const [name, value] of Object.entries(declared)) {
    if (listed !== undefined && !names.includes(normalizeName(name))) continue;
    const entries = listOf(value).map(
      (each): Table => (typeof each === 'string' ? { version: each } : tableAt(each)),
    );
    for (const entry of entries.filter(
      ({ optional }) => optional !== true || !inExtras.includes(normalizeName(name)),
    )) {
      refuseOthers(
        source,
        name,
        entry,
        isLocked || !entry['allow-prereleases'] ? [...POETRY_KEYS, 'allow-prereleases'] : POETRY_KEYS,
      );
      const constraint = String(entry.version ?? '*');
      if (constraint.includes('|') && !isLocked)
        throw new DependencyError(
          `${source} has alternative versions for ${name}, which need a poetry.lock: run "poetry lock"`,
        );
      const markers = [
        entry.markers,
        entry.python && pythonMarker(String(entry.python)),
        entry.platform && `sys_platform == "${entry.platform}"`,
      ];
      const specifier = constraint.includes('|') ? '' : poetryClauses(constraint).join(',');
      const line = requirement(name, entry.extras, specifier, markers);
      if (listed === undefined) result.dependencies.push(line);
      else if (specifier !== '')
        result.uv['constraint-dependencies'] = [
          ...listOf(result.uv['constraint-dependencies']),
          requirement(name, [], specifier, markers),
        ];
      const origin = others.some((index) => index.name === entry.source)
        ? { index: entry.source }
        : pick(entry, ORIGIN_KEYS);
      if (Object.keys(origin).length === 0) continue;
      const marker = entries.length > 1 && { marker: line.split(' ; ')[1] ?? '' };
      result.uv.sources[name] = marker
        ? [...listOf(result.uv.sources[name]), { ...origin, ...marker }]
        : origin;
    }
  }
  return result;
}
