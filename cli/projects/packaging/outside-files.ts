/** Package patterns that start with `../`. The Serverless Framework packs `../shared/a.js` as `shared/a.js`. */
import { existsSync, mkdirSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { orNull } from '../../../node/base/lib/or-null.ts';
import { uploadRules } from '../../../node/code/bundle/pack.ts';
import { namedBy, selectedBy } from '../reading/patterns.ts';
import { copyFile } from './staging.ts';

/** The leading `../` parts of a pattern. It is empty for `node_modules`, because the nodes install the packages. */
const ascentOf = (pattern: string): string =>
  (!pattern.includes('node_modules') && /^(?:\.\/)*((?:\.\.\/)+)/.exec(pattern)?.[1]) || '';

export const reachesOutside = (patterns: readonly string[]): boolean => patterns.some(ascentOf);

/** Copies the files above `source` that the patterns include into `target`, where existing files stay. */
export function copyOutsideFiles(source: string, patterns: readonly string[], target: string): void {
  for (const ascent of new Set(patterns.map(ascentOf).filter(Boolean))) {
    const own = patterns.filter((each) => ascentOf(each.replace(/^!/, '')) === ascent);
    for (const path of selectedIn(join(source, ascent), ascent, own)) {
      if (existsSync(join(target, path))) continue;
      mkdirSync(dirname(join(target, path)), { recursive: true });
      copyFile(join(source, ascent, path), join(target, path));
    }
  }
}

/** Returns the selected files under `top`, whose path in the patterns is `ascent`. Links are followed. */
function selectedIn(top: string, ascent: string, patterns: readonly string[]): string[] {
  const selects = selectedBy(patterns);
  const isNamed = namedBy(patterns);
  const isIgnored = uploadRules(top, (path) => isNamed(ascent + path));
  const depthOf = (path: string): number => (path.includes('**') ? Infinity : path.split('/').length);
  const maxDepth = Math.max(...patterns.map(depthOf));
  /** @param entered the real paths of `parent` and the directories above it, to which a link may lead back */
  const visit = (parent: string, entered: readonly string[]): string[] =>
    readdirSync(join(top, parent)).flatMap((name) => {
      const path = join(parent, name);
      const real = orNull(() => realpathSync(join(top, path)));
      if (real === null || entered.includes(real) || name === '__pycache__') return [];
      const isDirectory = statSync(real).isDirectory();
      if (!selects(ascent + path, isDirectory) || isIgnored(path, isDirectory)) return [];
      if (!isDirectory) return path;
      return depthOf(ascent + path) < maxDepth ? visit(path, [...entered, real]) : [];
    });
  return visit('.', [top]);
}
