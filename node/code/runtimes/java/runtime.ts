/** Java handlers run under AWS's own runtime client, which the dependency build installs. */
import { readFile, realpath } from 'node:fs/promises';
import { basename, delimiter, join } from 'node:path';
import { fail } from '../../../../protocols/schema/outcome.ts';
import { isSystemPath } from '../../../base/os/installation.ts';
import { interpreterCommand } from '../command.ts';
import {
  executablesAmong,
  listVersions,
  machinePlatform,
  managerDirectory,
  pathDirectories,
} from '../discovery.ts';
import { bridgeCommand } from '../provided/runtime.ts';
import type { HandlerOptions, Installation, Language, SearchPlaces } from '../types.ts';
import { findJavaHandler, PROJECT_FILE } from './detect.ts';
import { CLIENT_DIRECTORY, MAIN_CLASS, TASK_DIRECTORY } from './layout.ts';

const OLDEST_MAJOR = 8;
/** The heap's share of the memory limit. The rest is for the JVM's code, class metadata and stacks. */
const HEAP_SHARE = 0.75;

interface Release {
  readonly home: string;
  readonly version: string;
  readonly major: number;
}

/** Reads the `release` file of the JDK or JRE, which is much quicker than starting `java`. */
async function releaseOf(java: string): Promise<Release | null> {
  const prefix = join(await realpath(java).catch(() => java), '../..');
  const home = basename(prefix) === 'jre' ? join(prefix, '..') : prefix;
  const text = await readFile(join(home, 'release'), 'utf8').catch(() => '');
  const [, version, major] = /^JAVA_VERSION="(?:1\.)?((\d+)(?:\.\d+)*)/m.exec(text) ?? [];
  return version === undefined || Number(major) < OLDEST_MAJOR
    ? null
    : { home, version, major: Number(major) };
}

/** Lists `java` executables. The newest version comes first, because it runs the classes of every older version. */
async function candidates(places: SearchPlaces): Promise<readonly string[]> {
  const sdkman = managerDirectory(places, 'SDKMAN_DIR', '.sdkman');
  const homes = await Promise.all([
    listVersions('/usr/lib/jvm', /^[^.]/),
    listVersions(sdkman && join(sdkman, 'candidates/java'), /^\d/),
  ]);
  const paths = await executablesAmong([
    ...[places.environment.JAVA_HOME || [], ...homes].flat().map((home) => join(home, 'bin/java')),
    ...pathDirectories(places).map((directory) => join(directory, 'java')),
  ]);
  const majors = await Promise.all(
    paths.map(async (path) => ({ path, major: (await releaseOf(path))?.major ?? 0 })),
  );
  return majors.sort((a, b) => b.major - a.major).map(({ path }) => path);
}

/**
 * The runtime client itself loads the classes and lib/*.jar of the working directory, as on Lambda. It prefers the
 * class path, so with layers those files must be on the class path too.
 */
function classPathOf({ handler, codeDirectory, layers }: HandlerOptions, environment: string): string[] {
  const client = [join(environment, CLIENT_DIRECTORY), join(environment, CLIENT_DIRECTORY, '*')];
  const task = join(environment, TASK_DIRECTORY);
  const own = handler.file === PROJECT_FILE ? [task, join(task, 'lib/*')] : [join(codeDirectory, '*')];
  if (layers === undefined) return [...client, ...own];
  return [
    ...client,
    ...own,
    codeDirectory,
    join(codeDirectory, 'lib/*'),
    join(layers.directory, 'java/lib/*'),
  ];
}

function flagsOf({ version }: Installation, memoryBytes: number | null): string[] {
  const major = Number.parseInt(version, 10);
  return [
    // The JVM options that Lambda uses for fast start-up and low memory use.
    ...['-XX:+UseSerialGC', '-XX:+TieredCompilation', '-XX:TieredStopAtLevel=1', '-XX:-UsePerfData'],
    ...(memoryBytes === null
      ? []
      : [`-XX:MaxHeapSize=${Math.floor((memoryBytes * HEAP_SHARE) / 1024 ** 2)}m`]),
    ...(major >= 9 ? ['--add-opens=java.base/java.util=ALL-UNNAMED'] : []),
    ...(major >= 22 ? ['--enable-native-access=ALL-UNNAMED'] : []),
  ];
}

export const java: Language = {
  title: 'Java',
  installAdvice: (version) => `such as the package openjdk-${version}-jdk-headless`,
  command: 'java',
  programNames: ['java'],
  packageCommands: 'bin',
  findHandler: findJavaHandler,
  candidates,

  async probe(path) {
    const release = await releaseOf(path);
    if (release === null) return null;
    const { home, version, major } = release;
    const platform = `java-${major}-${await machinePlatform()}`;
    return {
      runtime: 'java',
      executable: join(home, 'bin/java'),
      version,
      platform,
      readOnly: isSystemPath(home) ? [] : [home],
    };
  },

  scriptCommand: (installed, code) =>
    interpreterCommand(installed, code, [], { JAVA_HOME: join(installed.executable, '../..') }),

  handlerCommand(options) {
    const { interpreter, environmentDirectory, handler } = options;
    if (interpreter === null || environmentDirectory === null)
      return fail("a Java handler needs a JVM and AWS's runtime client; deploy the function again");
    const { installed } = interpreter;
    const classPath = classPathOf(options, environmentDirectory).join(delimiter);
    const flags = flagsOf(installed, options.function.memoryBytes);
    return bridgeCommand(options, [
      installed.executable,
      ...flags,
      '-cp',
      classPath,
      MAIN_CLASS,
      handler.name,
    ]);
  },
};
