/** Finds the worker timeout in gunicorn's options. Pure. */

/** gunicorn also accepts abbreviations, such as --time. */
const TIMEOUT = /\s(?:--ti[meout]*[\s=]+|-t[\s=]*)(\S+)/g;

/** Returns the seconds of the last option, which is the one that counts. Null if it is absent, or no number. */
export function timeoutIn(options: string): number | null {
  const [, value = ''] = ` ${options}`.replaceAll(/['"]/g, '').matchAll(TIMEOUT).toArray().at(-1) ?? [];
  return /^\d{1,9}$/.test(value) ? Number(value) : null;
}
