/** The entry point of `fsched`. */
import { runCommandLine } from './command-line.ts';
import { EXIT } from './exit-codes.ts';

// If standard error fails, there is nowhere to report that.
process.stderr.on('error', () => undefined);
// EPIPE is normal, as in `fsched runs | head`. A command that treats EPIPE as a failure has already set its exit code.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  process.exit(error.code === 'EPIPE' ? (process.exitCode ?? EXIT.OK) : EXIT.INTERNAL);
});

await runCommandLine();
