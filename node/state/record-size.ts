/** The size of a run record. Retention depends on it, so the result for stored records must never change. Pure. */
import type { Run } from '../../protocols/schema/run.ts';

/** The hash, size and keys of one file entry. */
const FILE_ENTRY_BYTES = 100;

/** Counts only the parts that can be large. */
export function recordBytes({ spec, result }: Run): number {
  const { stdout, stderr, value, exception, files = [] } = result ?? {};
  let bytes = value !== undefined && 'json' in value ? value.json.length : 0;
  if (exception !== undefined) bytes += exception.message.length + exception.stack.length;
  for (const output of [stdout, stderr]) if (output?.kind === 'inline') bytes += output.data.length;
  for (const { name } of [...(spec.inputs ?? []), ...files]) bytes += name.length + FILE_ENTRY_BYTES;
  for (const path of spec.outputs ?? []) bytes += path.length;
  return bytes;
}
