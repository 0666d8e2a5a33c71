/** Derives how to start an image from the image's configuration and the function's settings. Pure. */
import type { FunctionConfig, SettingsPatch } from '../../../protocols/schema/function-config.ts';
import type { ImageMode, ImageVariant } from '../../../protocols/schema/oci-image.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Variable } from '../../../protocols/schema/task.ts';

const OCI_ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'amd64', ia32: '386', ppc64: 'ppc64le' };
export const OWN_ARCHITECTURE = OCI_ARCHITECTURES[process.arch] ?? process.arch;

/** Docker's default value of PATH. */
const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
/** If an image exposes several ports, these are the most likely to serve plain HTTP. */
const HTTP_PORTS = [8080, 80, 8000, 3000];

/** The settings that only one execution mode uses. Giving one of these settings selects its mode. */
const MODE_SETTINGS = [
  ['program', ['command', 'args']],
  ['lambda', ['handler']],
  ['server', ['serve', 'port', 'event_path']],
] as const;

const modeSettingsIn = (config: SettingsPatch) =>
  MODE_SETTINGS.flatMap(([mode, keys]) =>
    keys.flatMap((key) => (config[key] == null ? [] : [{ mode, key }])),
  );

export const modeImpliedBy = (config: SettingsPatch): ImageMode | undefined =>
  modeSettingsIn(config)[0]?.mode;

export function chooseMode({ ports }: ImageVariant, config: FunctionConfig): Outcome<ImageMode, string> {
  const foreign = (['entry', 'runtime'] as const).find((key) => config[key] !== undefined);
  if (foreign !== undefined) return fail(`an image brings its own files and runtime: remove "${foreign}"`);
  const mode = config.image_mode ?? modeImpliedBy(config) ?? (ports.length > 0 ? 'server' : 'lambda');
  const clash = modeSettingsIn(config).find((each) => each.mode !== mode);
  return clash === undefined
    ? succeed(mode)
    : fail(`"${clash.key}" belongs to the image mode ${clash.mode}, but this image runs in the mode ${mode}`);
}

/**
 * Returns the port of the image's server. Returns undefined if the image names no port, in which case the server is
 * expected to read the PORT variable.
 */
export function choosePort(variant: ImageVariant): number | undefined {
  const { ports } = variant;
  const named = Number(variablesOfImage(variant).PORT);
  if (ports.length === 0) return Number.isInteger(named) && named > 0 && named < 65_536 ? named : undefined;
  return [named, ...HTTP_PORTS].find((port) => ports.includes(port)) ?? ports[0];
}

interface Overrides {
  /** Replaces ENTRYPOINT and CMD. */
  readonly command?: readonly string[] | undefined;
  /** A shell command that replaces ENTRYPOINT and CMD. */
  readonly serve?: string | undefined;
  /** Arguments that replace CMD, as in `docker run`. */
  readonly args?: readonly string[] | undefined;
}

export function argumentVector(
  variant: ImageVariant,
  { command, serve, args }: Overrides,
): readonly string[] {
  if (serve !== undefined) return ['/bin/sh', '-c', serve];
  // ENTRYPOINT [""] clears the entrypoint of the base image.
  const entrypoint = variant.entrypoint.join('') === '' ? [] : variant.entrypoint;
  return command === undefined
    ? [...entrypoint, ...(args ?? variant.command)]
    : [...command, ...(args ?? [])];
}

export function variablesOfImage({ environment }: ImageVariant): Readonly<Record<string, string>> {
  const own = environment.flatMap((each) => {
    const [, name, value = ''] = /^(?!FSCHED_)([^=]+)=(.*)$/s.exec(each) ?? [];
    return name === undefined ? [] : [[name, value]];
  });
  return { PATH: DEFAULT_PATH, ...Object.fromEntries(own) };
}

export const searchPathOf = (variant: ImageVariant, ofTask: readonly Variable[] = []): string =>
  ofTask.find(({ name }) => name === 'PATH')?.value ?? variablesOfImage(variant).PATH ?? DEFAULT_PATH;

/** Returns the image's HOME, or else the home of its USER in `passwd`. Docker's default for an unlisted user is /. */
export function homeOfImage(variant: ImageVariant, passwd: string): string {
  const user = variant.user?.split(':')[0] || '0';
  const entry = passwd
    .split('\n')
    .map((line) => line.split(':'))
    .find(([name, , uid]) => name === user || uid === user);
  const listed = entry?.[5]?.startsWith('/') && !entry[5].includes('\0') ? entry[5] : '/';
  return variablesOfImage(variant).HOME || listed;
}
