/**
 * Reads what fsched's own programs on a node have printed. The master gets that only as the output of a build or a
 * server, and the node may run an earlier release, so the programs must keep these words.
 */

/** The port on which a server listens instead of $PORT. The words are those of ../runtimes/http/port.c. */
export const otherPortIn = (output: string): string | undefined =>
  /use \$PORT, or deploy with --port (\d{1,5})\b/.exec(output)?.[1];

/** The same, if the server has never been seen to listen on a second port. */
export const onlyPortIn = (output: string): string | undefined =>
  output.includes('the server listens on several ports') ? undefined : otherPortIn(output);

/** The directory in which a build has made a site. The words are those of ../environments/command/build.ts. */
export const otherSiteIn = (output: string): string | undefined =>
  /but it made (\w[\w./-]{0,200})\/index\.html/.exec(output)?.[1];

/** The program that could not install the top-level package.json. The line is ../environments/build-program.ts's. */
export const failedInstallerIn = (output: string): string | undefined =>
  /cannot build the code: (p?npm) exited/.exec(output)?.[1];

/** Whether npm or pnpm has failed in any kind of build. The words are those of ../environments/workspace.ts. */
export const hasFailedNpm = (output: string): boolean => output.includes('npm exited with');
