/** Locates the self-contained programs that run inside a sandbox. `cli/bin/build-sandbox.mjs` builds them. */
import { join } from 'node:path';

/** Tests run the daemon from source, but the programs from the build, because a sandbox cannot see their imports. */
export const PROGRAM_DIRECTORY = join(
  import.meta.dirname,
  import.meta.url.endsWith('.ts') ? '../../dist/sandbox' : 'sandbox',
);

/** `NAME-program.ts` is built as `NAME-program.cjs` in node/runtimes, and as `NAME-program.mjs` elsewhere. */
export const programPath = (fileName: `${string}.${'cjs' | 'mjs' | 'py'}`): string =>
  join(PROGRAM_DIRECTORY, fileName);
