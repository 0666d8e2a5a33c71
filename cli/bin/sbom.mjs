/**
 * Writes a CycloneDX (https://cyclonedx.org) bill of materials for the shipped packages:
 *
 *     node cli/bin/sbom.mjs [FILE]        default: sbom.cdx.json in the root of the clone
 *
 * `npm sbom` generates it from the lock file. The libraries that dist/ contains are development dependencies, so
 * `--omit=dev` would drop them. The tools are filtered out here instead.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { packageRoot } from './launch.mjs';

const readJson = (name) => JSON.parse(readFileSync(join(packageRoot, name), 'utf8'));

const args = ['sbom', '--sbom-format=cyclonedx', '--sbom-type=application', '--package-lock-only'];
const { status, stdout, stderr, error } = spawnSync('npm', args, {
  cwd: packageRoot,
  encoding: 'utf8',
  maxBuffer: 64 * 1024 * 1024,
});
if (status !== 0) {
  process.stderr.write(
    `fsched: npm ${args.join(' ')} failed: ${error === undefined ? stderr : error.message}\n`,
  );
  process.exit(1);
}

const TOOLS =
  /^(@types\/|@biomejs\/|@redocly\/|(axe-core|dns-packet|esbuild|fast-check|knip|native-tensorflow|oidc-provider|playwright-core|tsx|typescript)@)/;

const bill = JSON.parse(stdout);
const { component: root } = bill.metadata;
// Set the package name, because npm would use the directory's name.
root.name = readJson('package.json').name;
const needs = new Map(bill.dependencies.map((each) => [each.ref, each]));
const own = needs.get(root['bom-ref']);
own.dependsOn = own.dependsOn.filter((ref) => !TOOLS.test(ref));
const shipped = new Set([own.ref]);
for (const ref of shipped) for (const each of needs.get(ref).dependsOn) shipped.add(each);
bill.components = bill.components.filter((each) => shipped.has(each['bom-ref']));
bill.dependencies = bill.dependencies.filter(({ ref }) => shipped.has(ref));

const file = resolve(process.argv[2] || join(packageRoot, 'sbom.cdx.json'));
writeFileSync(file, `${JSON.stringify(bill, null, 2)}\n`);
process.stderr.write(`fsched: listed ${bill.components.length} packages in ${file}\n`);
