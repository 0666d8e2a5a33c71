/** Fetches AWS's runtime client with Maven, and builds a project as `sam build` does: its classes, and lib/*.jar. */
import { cpSync, existsSync, globSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { DependencyError } from '../../manifests/inputs.ts';
import { CLIENT_DIRECTORY, TASK_DIRECTORY } from '../../runtimes/java/layout.ts';
import { homeOf, scratchOf } from '../job.ts';
import type { Installer, Workspace } from '../workspace.ts';
import type { JavaDeclaration } from './declaration.ts';
import { MAIN_FILE, MAIN_SOURCE } from './main-class.ts';

/**
 * A POM that fetches the runtime client as a build extension, which Maven resolves without plugins. Fetching it as a
 * dependency would need a plugin of about fifty jars.
 */
const clientProject = (version: string): string => `<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>fsched</groupId><artifactId>runtime-client</artifactId><version>1</version><packaging>pom</packaging>
  <build><extensions><extension>
    <groupId>com.amazonaws</groupId>
    <artifactId>aws-lambda-java-runtime-interface-client</artifactId>
    <version>${version}</version>
  </extension></extensions></build>
</project>`;

function runMaven(workspace: Workspace, repository: string, words: readonly string[]): void {
  const { interpreter, workDirectory } = workspace.job;
  const { MAVEN_OPTS = '' } = workspace.settings.variables;
  workspace.runInstaller(['--batch-mode', '--quiet', `-Dmaven.repo.local=${repository}`, ...words], {
    JAVA_HOME: join(interpreter, '../..'),
    // Java takes the home directory from the account, not from HOME.
    MAVEN_OPTS: `-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Djansi.mode=strip -Duser.home=${homeOf(workDirectory)} ${MAVEN_OPTS}`,
  });
}

function installClient(workspace: Workspace, version: string): void {
  const javac = join(workspace.job.interpreter, '../javac');
  if (!existsSync(javac))
    throw new DependencyError(`this node has no ${javac}: install the JDK, not only the JRE`);
  const scratch = scratchOf(workspace.job.workDirectory);
  const pom = join(scratch, 'client.xml');
  const repository = join(scratch, 'client-repository');
  writeFileSync(pom, clientProject(version));
  runMaven(workspace, repository, ['--file', pom, 'validate']);
  const target = join(workspace.environment, CLIENT_DIRECTORY);
  mkdirSync(target);
  for (const jar of globSync('{com/amazonaws,software/amazon}/**/*.jar', { cwd: repository }))
    cpSync(join(repository, jar), join(target, basename(jar)));
  writeFileSync(join(scratch, MAIN_FILE), MAIN_SOURCE);
  workspace.run('javac', [javac, '-cp', join(target, '*'), '-d', target, join(scratch, MAIN_FILE)], {});
}

function buildProject(workspace: Workspace, source: string): void {
  const task = join(workspace.environment, TASK_DIRECTORY);
  runMaven(workspace, join(scratchOf(workspace.job.workDirectory), 'repository'), [
    ...['process-classes', 'dependency:copy-dependencies'],
    ...['-DincludeScope=runtime', '-Dmdep.prependGroupId=true', `-DoutputDirectory=${join(task, 'lib')}`],
  ]);
  const classes = join(workspace.project, 'target/classes');
  if (!existsSync(classes))
    throw new DependencyError(
      `${source} put no classes into target/classes: run Maven yourself, and deploy the jar or zip`,
    );
  cpSync(classes, task, { recursive: true });
}

/** A POM names exact versions, so there is nothing to resolve in advance. */
export const javaInstaller = (
  { source, isProject, clientVersion }: JavaDeclaration,
  workspace: Workspace,
): Installer => ({
  resolve: () => ({ client: clientVersion }),
  install({ client }) {
    installClient(workspace, String(client));
    if (isProject) buildProject(workspace, source);
  },
});
