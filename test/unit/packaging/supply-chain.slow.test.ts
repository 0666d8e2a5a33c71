/** Supply-chain checks: which packages may run install scripts, and the bill of materials. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { describe, test } from 'node:test';
import { importsOf, readSources } from '../../import-graph.ts';
import { sharedDirectory } from '../../support/builders/directories.ts';

const root = join(import.meta.dirname, '../../..');
const folder = sharedDirectory();

interface LockEntry {
  readonly name?: string;
  readonly version: string;
  readonly link?: boolean;
  readonly integrity?: string;
  readonly hasInstallScript?: boolean;
}
const readJson = (name: string) => JSON.parse(readFileSync(join(root, name), 'utf8'));
const locked: readonly (readonly [name: string, entry: LockEntry])[] = Object.entries<LockEntry>(
  readJson('package-lock.json').packages,
)
  .filter(([path, { link }]) => path.startsWith('node_modules/') && !link)
  .map(([path, entry]) => [entry.name ?? path.split('node_modules/').at(-1) ?? '', entry]);
const manifest: {
  readonly allowScripts: Readonly<Record<string, boolean>>;
} = readJson('package.json');

/** Installs a fresh clone with a fake npm. The fake prints errors and fails if its arguments contain `failing`. */
function install(failing: string) {
  const clone = mkdtempSync(join(folder, 'clone-'));
  const tools = join(clone, 'tools');
  const log = join(clone, 'log');
  mkdirSync(tools);
  cpSync(join(root, 'cli/bin'), join(clone, 'cli/bin'), { recursive: true });
  for (const name of ['package.json', 'package-lock.json', 'packaging'])
    cpSync(join(root, name), join(clone, name), { recursive: true });
  const script = `#!/bin/sh
mkdir -p node_modules
echo "$@" >> ${log}
case "$*" in *${failing}*) echo npm error on stdout; echo npm error on stderr >&2; exit 1;; esac
`;
  writeFileSync(join(tools, 'npm'), script, { mode: 0o755 });
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [join(clone, 'cli/bin/dev.mjs'), '--install-only'],
    {
      env: { PATH: `${tools}${delimiter}${process.env.PATH}`, HOME: folder },
      encoding: 'utf8',
    },
  );
  const linesOf = (text: string): string[] => text.trim().split('\n');
  return { status, output: linesOf(stdout + stderr), commands: linesOf(readFileSync(log, 'utf8')) };
}

describe('install scripts of packages', () => {
  test('every package with an install script is explicitly allowed or denied', () => {
    const scripted = locked.filter(([, entry]) => entry.hasInstallScript).map(([name]) => name);
    assert.deepEqual([...new Set(scripted)].sort(), Object.keys(manifest.allowScripts).sort());
  });

  test('every package is pinned by an integrity hash', () => {
    assert.deepEqual(
      locked.filter(([, entry]) => entry.integrity === undefined).map(([name]) => name),
      [],
    );
  });

  test('an installation runs only the allowed scripts, regardless of the defaults of npm', () => {
    const { status, commands } = install('tfjs-node');
    assert.equal(status, 0);
    assert.match(commands[0] ?? '', /^ci --ignore-scripts /);
    const rebuilt = commands.slice(1).flatMap((line) => {
      assert.match(line, /^rebuild /);
      return line
        .split(' ')
        .slice(1)
        .filter((word) => !word.startsWith('--'));
    });
    const { allowScripts } = manifest;
    assert.deepEqual(
      rebuilt.sort(),
      Object.keys(allowScripts)
        .filter((name) => allowScripts[name])
        .sort(),
    );
  });

  test('if an optional package fails, the installation succeeds and prints one line with the command to retry', () => {
    const { status, output } = install('tfjs-node');
    assert.equal(status, 0);
    assert.deepEqual(output.slice(0, -1), install('no-such-package').output);
    assert.match(output.at(-1) ?? '', /npm rebuild @tensorflow\/tfjs-node/);
  });

  test('if a required package fails, the installation fails and shows the errors of npm', () => {
    const { status, output } = install('classic-level');
    assert.equal(status, 1);
    assert.equal(output.filter((line) => line.startsWith('npm error')).length, 2);
  });
});

const hasSbom = spawnSync('npm', ['sbom', '--help']).status === 0;

test('the bill of materials lists what the product imports, and no tool', {
  skip: hasSbom ? false : 'this npm has no sbom',
}, () => {
  const file = join(folder, 'sbom.json');
  execFileSync(process.execPath, [join(root, 'cli/bin/sbom.mjs'), file], { stdio: 'pipe' });
  const bill = JSON.parse(readFileSync(file, 'utf8'));
  assert.equal(bill.bomFormat, 'CycloneDX');
  assert.match(bill.specVersion, /^1\.[5-9]$/);
  assert.equal(bill.metadata.component.name, 'fsched');
  const told = bill.components.map(({ purl }: { readonly purl: string }) =>
    decodeURIComponent(purl.replace('pkg:npm/', '').replace(/[?#].*$/, '')),
  );
  const names = new Set(told.map((each: string) => each.replace(/(?<=.)@.*/, '')));
  const imported = readSources(`{node,protocols,client}/**/*.{ts,tsx}`)
    .entries()
    .flatMap(([file, text]) => importsOf(file, text))
    .flatMap(({ target }) => /^(?:@[^/]+\/)?[^/]+/.exec(target) ?? []);
  const libraries = new Set(locked.map(([name]) => name));
  assert.deepEqual([...new Set(imported.filter((name) => libraries.has(name) && !names.has(name)))], []);
  for (const tool of ['esbuild', 'knip', '@biomejs/biome', '@tensorflow/tfjs-node'])
    assert.ok(!names.has(tool), tool);
  const refs = new Set([bill.metadata.component, ...bill.components].map((each) => each['bom-ref']));
  for (const { ref, dependsOn } of bill.dependencies)
    for (const each of [ref, ...dependsOn]) assert.ok(refs.has(each), each);
  for (const component of bill.components) assert.ok(component.hashes?.length > 0, component.purl);
});
