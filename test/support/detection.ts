/** Runs detection on files in memory, as the master does for a new function. */
import type { BundleFiles } from '../../node/code/bundle/types.ts';
import type { Project } from '../../node/code/plans/project.ts';
import { warningsOf } from '../../node/code/plans/remark.ts';
import { detect } from '../../node/master/functions/detection/detect.ts';
import { inspectBundle } from '../../node/master/functions/inspect-bundle.ts';
import { readConfigFile } from '../../node/master/functions/read-config.ts';
import type { FunctionConfig } from '../../protocols/schema/function-config.ts';
import { fail, succeed } from '../../protocols/schema/outcome.ts';

export async function detectIn(files: BundleFiles, overrides: FunctionConfig = {}) {
  const config = await readConfigFile(files, overrides);
  if (!config.ok) return config;
  const found = await detect(files, config.value, { overrides, stage: 'source' });
  if (found.ok) return succeed({ ...found.value, warnings: warningsOf(found.value.remarks) });
  return fail(typeof found.error === 'string' ? found.error : found.error.message);
}

export async function inspectUpload(files: BundleFiles, fileName: string, overrides: FunctionConfig) {
  const found = await detectIn(files, overrides);
  return found.ok ? inspectBundle(files, fileName, found.value.config, { start: found.value.start }) : found;
}

/** The server that detection chooses, or the refusal. The value is null if no rule recognizes a server. */
export async function planProject({ files, variables }: Project) {
  const found = await detectIn(files, { environment: variables });
  if (!found.ok) {
    const [, problem] = /^the code has no handler, and (.*)/s.exec(found.error) ?? [];
    return problem === undefined ? succeed(null) : fail(problem);
  }
  const { chosen, warnings: remarks } = found.value;
  if (chosen?.kind !== 'server') return succeed(null);
  const serve = { command: String(chosen.settings.serve), source: chosen.source };
  return succeed({ serve, builds: chosen.builds ?? [], remarks });
}
