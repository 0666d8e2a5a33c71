/**
 * Checks that the product cannot import research code. A Biome override replaces the import patterns of earlier
 * overrides, so each override must repeat the ban on research imports.
 */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';
import { test } from 'node:test';

const ROOT = join(import.meta.dirname, '../../..');
/** Each of these patterns forbids the research code. */
const FORBIDDING = ['**/research/**', '**/predictor/**', '../**'];

interface Override {
  readonly includes: readonly string[];
  readonly linter: {
    readonly rules: {
      readonly style?: {
        readonly noRestrictedImports?: {
          readonly options: { readonly patterns: readonly { readonly group: readonly string[] }[] };
        };
      };
    };
  };
}

test('the lint rules forbid imports of predictor/research in every file of the product', () => {
  const overrides: readonly Override[] = JSON.parse(readFileSync(join(ROOT, 'biome.json'), 'utf8')).overrides;
  const rules = overrides.flatMap(({ includes, linter }) => {
    const patterns = linter.rules.style?.noRestrictedImports?.options.patterns;
    return patterns === undefined ? [] : [{ includes, groups: patterns.flatMap(({ group }) => group) }];
  });
  const isProtected = (file: string): boolean => {
    const rule = rules.findLast(({ includes }) => {
      const last = includes.findLast((glob) => matchesGlob(file, glob.replace(/^!/, '')));
      return last !== undefined && !last.startsWith('!');
    });
    return rule?.groups.some((group) => FORBIDDING.includes(group)) ?? false;
  };
  const files = globSync('{cli,client,node,predictor,protocols}/**/*.{ts,tsx}', { cwd: ROOT });
  assert.deepEqual(
    files.filter((file) => !isProtected(file)),
    files.filter((file) => file.startsWith('predictor/research/')),
  );
});
