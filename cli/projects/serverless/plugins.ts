/** The effects of plugins on a function's code. No plugin is run: fsched reproduces the effect or refuses the file. */
import { fieldOf } from '../reading/document.ts';
import type { Section } from '../reading/section.ts';
import { BUNDLERS } from './plugin-verdicts.ts';
import { PACKAGE_FIRST } from './script.ts';
import type { Service } from './service.ts';

export interface Entry {
  readonly handler: string;
  readonly runtime: string | undefined;
}

/** The handlers that plugins write while packaging. */
const GENERATED_HANDLERS = [
  { plugin: 'serverless-wsgi', handler: /^(?:wsgi_handler|wsgi)\.handler$/, extension: '.py' },
  { plugin: 'serverless-rack', handler: /^rack_adapter\.handler$/, extension: '.rb' },
];

const hasSource = ({ root }: Service, handler: string, extension: string): boolean =>
  root.reading.inputs.has(handler.replace(/\.[^./]*$/, extension));

export function checkGeneratedHandler(service: Service, definition: Section, entry: Entry): void {
  for (const { plugin, handler, extension } of GENERATED_HANDLERS)
    if (handler.test(entry.handler) && service.uses(plugin) && !hasSource(service, entry.handler, extension))
      definition.get('handler').refuse(`${plugin} generates this handler; ${PACKAGE_FIRST}`);
}

/** Whether a plugin, or the esbuild in version 4, chooses a function's files by following its imports. */
export function isBundled(service: Service, definition: Section, { handler, runtime }: Entry): boolean {
  if (!(runtime ?? 'nodejs').startsWith('nodejs')) return false;
  if (BUNDLERS.some((plugin) => service.uses(plugin)))
    return !(service.uses('serverless-esbuild') && definition.get('skipEsbuild').flag());
  if (service.variables.version !== 4) return false;
  const own = definition.get('build').value;
  const shared = service.root.get('build').value;
  if (fieldOf(shared, 'esbuild') === false) return false;
  if (own || shared) return (own || shared) === 'esbuild' || (!own && Boolean(fieldOf(shared, 'esbuild')));
  return ['.ts', '.cts', '.mts', '.tsx'].some((extension) => hasSource(service, handler, extension));
}
