/**
 * Builds the npm package from the output of `npm run build`:
 *
 *   npm run package:npm [FOLDER]        writes fsched-VERSION.tgz, by default to this directory
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { stage } from './stage.mjs';

const folder = mkdtempSync(join(tmpdir(), 'fsched-npm-'));
try {
  stage(folder);
  execFileSync('npm', ['pack', '--loglevel=error', '--pack-destination', resolve(process.argv[2] ?? '.')], {
    cwd: folder,
    stdio: 'inherit',
  });
} finally {
  rmSync(folder, { recursive: true });
}
