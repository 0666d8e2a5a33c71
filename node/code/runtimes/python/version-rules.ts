/** Reads which Python versions a project wants: `.python-version` or `runtime.txt`, and `requires-python` in `pyproject.toml`. */

import { join } from 'node:path';
import { parse } from 'smol-toml';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import { isSpecifier } from '../../../base/lib/version-range.ts';
import { quoted } from '../../bundle/member.ts';
import { decodeText } from '../../bundle/text.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { ancestorsOf, tableAt } from '../../manifests/inputs.ts';
import { KEPT_VERSION_FILE } from '../../manifests/kept-packages.ts';
import type { VersionRule } from '../types.ts';

const MAX_BYTES = 256 * 1024;

type Found = { readonly source: string; readonly text: string };
type Rules = Outcome<readonly VersionRule[], string>;

async function findNearest(files: BundleFiles, entry: string, name: string): Promise<Found | null> {
  for (const directory of ancestorsOf(entry)) {
    const source = join(directory, name);
    const bytes = await files.read(source, MAX_BYTES);
    if (bytes !== null) return { source, text: decodeText(bytes) };
  }
  return null;
}

/** A pin selects only the minor version, because Lambda and distributions choose the patch release themselves. */
function readPin({ source, text }: Found): Rules {
  // Google's buildpack also takes a specifier with spaces, such as ">= 3.10".
  const request = /^[ \t]*([<>=~!][^#\r\n]*|[^#\s]\S*)/m.exec(text)?.[1]?.replace(/\s/g, '');
  if (request === undefined || /^(?:system|any|default|3)$/.test(request)) return succeed([]);
  const minor = /^(?:c?python[-@]?)?(\d+\.\d+)(?:\.\d+)?(?:[-/].*)?$/.exec(request)?.[1];
  const versions = minor === undefined ? request : `==${minor}.*`;
  return isSpecifier(versions)
    ? succeed([{ versions, source }])
    : fail(
        `${source} names ${quoted(request)}, which is not a CPython version such as 3.13; correct it, or give --runtime`,
      );
}

function readProject({ source, text }: Found): Rules {
  // Ignore a file that does not parse, because the code that reads the dependencies reports that error.
  const written = tableAt(
    orNull(() => parse(text)),
    'project',
  )['requires-python'];
  if (written === undefined || written === '') return succeed([]);
  // A pre-release bound such as 3.13.0rc1 is met by the release.
  const versions = String(written)
    .replace(/[\s()]|(?:a|b|rc|\.dev|\.post)\d+/g, '')
    .replace(/,$/, '')
    .replaceAll('===', '==');
  return isSpecifier(versions)
    ? succeed([{ versions, source }])
    : fail(
        `${source} has requires-python = ${quoted(String(written))}, which is not a version specifier such as ">=3.12"`,
      );
}

export async function versionRules(files: BundleFiles, entry: string, hasSetting: boolean): Promise<Rules> {
  const find = (name: string) => (hasSetting ? null : findNearest(files, entry, name));
  const ofHeroku = await find('runtime.txt');
  // Other programs use that name too.
  const pin =
    (await find('.python-version')) ??
    (/^\s*(?:python-|pypy|\d+\.\d)/.test(ofHeroku?.text ?? '') ? ofHeroku : null);
  const kept = await findNearest(files, entry, KEPT_VERSION_FILE);
  const project = await findNearest(files, entry, 'pyproject.toml');
  const rules: VersionRule[] = [];
  for (const read of [
    pin && readPin(pin),
    kept && readPin({ ...kept, source: 'the packages of its build' }),
    project && readProject(project),
  ]) {
    if (read?.ok === false) return read;
    rules.push(...(read?.value ?? []));
  }
  return succeed(rules);
}
