/** Fills the directory that the host shares with the guest. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { buildSync } from 'esbuild';

/** Writes each entry point as `NAME.mjs`, which needs no other file. */
export function shareScripts(share: string, entryPoints: Record<string, string>): void {
  buildSync({
    entryPoints,
    outdir: share,
    outExtension: { '.js': '.mjs' },
    banner: { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);" },
    // Only the inspection of a test cluster needs it.
    external: ['*/unauthenticated-requests.ts', '*/key-file.ts'],
    bundle: true,
    platform: 'node',
    format: 'esm',
  });
}

/** Writes the Debian package of this checkout. */
export function sharePackage(share: string): void {
  execFileSync(process.execPath, [join(import.meta.dirname, '../../../packaging/debian.mjs'), share], {
    env: { ...process.env, FSCHED_DEB_COMPRESSION: 'none' },
    stdio: 'inherit',
  });
}
