/** A Java function always needs AWS's runtime client. A Maven project is also compiled. */

import { type BuildInputs, DependencyError } from '../../manifests/inputs.ts';
import { PROJECT_FILE } from '../../runtimes/java/detect.ts';

export interface JavaDeclaration {
  readonly runtime: 'java';
  readonly source: string;
  readonly directory: '.';
  readonly isProject: boolean;
  readonly isOnlySdk: false;
  /** The version of AWS's runtime client. It is part of the manifest hash, so a newer client triggers a rebuild. */
  readonly clientVersion: string;
}

const CLIENT_VERSION = '2.10.1';

export async function readJavaDeclaration(inputs: BuildInputs, entry: string): Promise<JavaDeclaration> {
  const isProject = entry === PROJECT_FILE;
  if (isProject) {
    const pom = (await inputs.text(PROJECT_FILE)) ?? '';
    if (/<module>/.test(pom.replace(/<!--.*?(?:-->|$)/gs, '')))
      throw new DependencyError(
        `${PROJECT_FILE} has modules, which are not built on the nodes: run Maven yourself, and deploy the jar or zip`,
      );
    for (const path of inputs.files.paths)
      if (!/^(?:target\/|fsched\.json$)/.test(path)) inputs.paths.add(path);
  }
  const source = isProject ? PROJECT_FILE : "AWS's Java runtime client";
  return {
    runtime: 'java',
    source,
    directory: '.',
    isProject,
    isOnlySdk: false,
    clientVersion: CLIENT_VERSION,
  };
}
