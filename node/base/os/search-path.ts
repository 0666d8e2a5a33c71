/** The search path for programs. */

/** The standard system directories. */
export const USUAL_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/**
 * Returns `PATH`, or the standard directories if `PATH` is unset or empty. An empty `PATH` would mean the working
 * directory (POSIX, XBD 8.3), which is never intended.
 */
export const searchPathOf = ({ PATH }: Readonly<Record<string, string | undefined>>): string =>
  PATH || USUAL_PATH;
