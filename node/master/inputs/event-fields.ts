/** Reads and sets fields of an event by dotted path. The rest of the JSON text stays as it was written. Pure. */
import { memberSource, memberSpan } from '../../base/lib/json-source.ts';

const isObject = (json: string): boolean => json.trimStart().startsWith('{');

/** A fast test that spares most events the scan. Only the escapes `\u` and `\/` give a key a second spelling. */
const mayHaveKey = (json: string, key: string): boolean =>
  isObject(json) && (json.includes(JSON.stringify(key)) || /\\[u/]/.test(json));

/** The JSON text of the field; null if the event does not have it. */
export function readField(event: string | null, path: string): string | null {
  let json = event;
  for (const key of path.split('.'))
    json = json !== null && mayHaveKey(json, key) ? memberSource(json, key) : null;
  return json;
}

/** Returns the event with the field set; null if the event, or a value along the path, is not an object. */
export function setField(event: string, path: string, value: number): string | null {
  if (!isObject(event)) return null;
  const [key = '', ...rest] = path.split('.');
  const span = memberSpan(event, key);
  const json =
    rest.length === 0 ? String(value) : setField(span ? event.slice(...span) : '{}', rest.join('.'), value);
  if (json === null) return null;
  if (span !== null) return event.slice(0, span[0]) + json + event.slice(span[1]);
  const members = event.trim().slice(1, -1).trim();
  return `{${members}${members === '' ? '' : ','}${JSON.stringify(key)}:${json}}`;
}
