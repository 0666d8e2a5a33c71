/**
 * The paths that web servers and frameworks may take a request's path for. Pure.
 *
 * Envoy and nginx normalize a path in one configured way, which the operator matches to the server behind them. A node
 * does not know its tenants' servers, so it applies every known step in every order.
 */
import { unescape as decodeLeniently } from 'node:querystring';

/** These bound the work for one request. A path that embeds an encoded URL has about ten readings. */
const MAX_READINGS = 64;
const MAX_TOTAL_LENGTH = 64 * 1024;
const MAX_TOTAL_SEGMENTS = 1024;
/** No step changes a path without any of these. */
const UNUSUAL = /[^!-~]|[%\\;?#]|\/[/.]/;

const STEPS: readonly ((path: string) => string)[] = [
  // Most servers. The delimiters of a URL stay encoded, because they are only text once it has been parsed.
  (path) => decodeLeniently(path.replace(/%(?=23|3f|25(?!2e))/gi, '%25')),
  // Servers that split the path before they decode it, such as Go's ServeMux.
  (path) => decodeLeniently(path.replace(/%(?=2f|5c|23|3f|25)/gi, '%25')),
  // nginx, Python and Go.
  (path) => path.replace(/\/{2,}/g, '/'),
  withoutDotSegments,
  // Servlet containers drop each segment's parameters, and some routers all that follows the first.
  (path) => path.replace(/;[^/]*/g, ''),
  (path) => path.replace(/;.*/s, ''),
  // A decoded path that is parsed as a URL again, or used as a C string.
  (path) => path.replace(/[?#\0].*/s, ''),
  // `new URL(path, base)` takes "\" for "/", drops tabs and line breaks, and reads a host name after "//".
  (path) => path.replaceAll('\\', '/'),
  (path) => path.replace(/[\t\n\r]/g, '').trimEnd(),
  (path) => path.replace(/^\/{2,}[^/]*\/?/, '/'),
];

/** Whether the readings of a path depend on `isParsedTwice`. */
export const hasEncodedDelimiter = (path: string): boolean => /%(23|25|3f)/i.test(path);

/**
 * Returns the distinct readings, starting with the path itself, or null if there are too many to check.
 * @param isParsedTwice whether the function gets a decoded path, which its framework's adapter parses as a URL again
 */
export function readingsOf(path: string, isParsedTwice = false): readonly string[] | null {
  if (!UNUSUAL.test(path)) return [path];
  const readings = new Set([path]);
  let segments = 0;
  for (const reading of readings) {
    segments += reading.split('/').length;
    if (segments > MAX_TOTAL_SEGMENTS) return null;
    for (const step of STEPS) readings.add(step(reading));
    if (isParsedTwice) readings.add(decodeLeniently(reading));
    if (readings.size > Math.min(MAX_READINGS, MAX_TOTAL_LENGTH / path.length)) return null;
  }
  return [...readings];
}

export const hasDotSegment = (path: string): boolean => /\/\.\.?(\/|$)/.test(path);

/** RFC 3986, section 5.2.4. As in the URL Standard, a dot may be encoded. */
function withoutDotSegments(path: string): string {
  const kept: string[] = [];
  let isDot = false;
  for (const segment of path.split('/').slice(1)) {
    const [dots, second] = /^(?:\.|%2e)(\.|%2e)?$/i.exec(segment) ?? [];
    isDot = dots !== undefined;
    if (!isDot) kept.push(segment);
    else if (second !== undefined) kept.pop();
  }
  if (isDot) kept.push('');
  return `/${kept.join('/')}`;
}
