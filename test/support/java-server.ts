/** A Java server from Maven Central, as a child process with its own directory. */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched', 'jars');
export const NO_MAVEN = spawnSync('which', ['mvn']).status !== 0 && 'Maven is not installed';
export const JAVA = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx1500m'];

/** Returns the class path of GROUP:ARTIFACT:VERSION with its dependencies, which are downloaded once. */
export async function classPathOf(coordinates: string): Promise<string> {
  const [groupId, artifactId, version] = coordinates.split(':');
  const directory = join(CACHE, `${artifactId}-${version}`);
  if (!existsSync(join(directory, 'complete'))) {
    mkdirSync(directory, { recursive: true });
    const tags = (values: object) =>
      Object.entries(values)
        .map(([tag, text]) => `<${tag}>${text}</${tag}>`)
        .join('');
    const dependencies = tags({ dependency: tags({ groupId, artifactId, version }) });
    const project = tags({
      modelVersion: '4.0.0',
      groupId: 'test',
      artifactId: 'test',
      version: 1,
      dependencies,
    });
    writeFileSync(join(directory, 'pom.xml'), tags({ project }));
    const words = ['--batch-mode', '--quiet', 'dependency:copy-dependencies', '-DoutputDirectory=lib'];
    await promisify(execFile)('mvn', words, { cwd: directory });
    writeFileSync(join(directory, 'complete'), '');
  }
  return join(directory, 'lib', '*');
}

export class JavaServer implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'fsched-java-'));
  output = '';
  #child: ChildProcess | null = null;

  spawn(...args: string[]): void {
    this.#child = spawn('java', [...JAVA, ...args], {
      cwd: this.directory,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.on('data', (bytes) => {
        this.output = (this.output + bytes).slice(-8000);
      });
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
