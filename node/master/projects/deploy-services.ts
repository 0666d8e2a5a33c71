/** Wires the master's services for deployed functions. */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import {
  BuildService,
  type BuildServiceDependencies,
  type BuildServiceOptions,
} from '../functions/build-service.ts';
import { CommandService, type CommandServiceDependencies } from '../functions/command-service.ts';
import { DeployJobs } from '../functions/deploy-jobs.ts';
import type { DeployServiceDependencies } from '../functions/deploy-service.ts';
import type { Deployed, VersionRequest } from '../functions/deploy-types.ts';
import { RecordingDeployService } from '../functions/failed-deploys.ts';
import { PlatformBuilds, type PlatformBuildsDependencies } from '../functions/platform-builds.ts';
import { ReleaseService, type ReleaseServiceDependencies } from '../functions/release-service.ts';
import type { DomainOffer } from '../scheduler/capacity/offers.ts';
import { ProjectService, type ProjectServiceDependencies } from './project-service.ts';
import type { DeployedProject, ProjectRequest } from './types.ts';

export interface Functions
  extends Pick<DeployJobs<VersionRequest, Deployed>, 'deploy'>,
    Pick<CommandService, 'exec' | 'execScheduled'>,
    Pick<PlatformBuilds, 'awaitsBuild'> {
  readonly service: RecordingDeployService;
  readonly deployProject: DeployJobs<ProjectRequest, DeployedProject>['deploy'];
  readonly deleteProject: ProjectService['delete'];
  start(): void;
  stop(): void;
}

type Dependencies = Omit<
  BuildServiceDependencies &
    CommandServiceDependencies &
    ReleaseServiceDependencies &
    DeployServiceDependencies &
    PlatformBuildsDependencies &
    ProjectServiceDependencies,
  'builds' | 'commands' | 'deploys' | 'nodes' | 'releases'
> & { readonly domains: () => readonly DomainOffer[] };

export function createFunctions(options: BuildServiceOptions, dependencies: Dependencies): Functions {
  const { domains, statusCache } = dependencies;
  const nodes = (): readonly CapacityNotice[] => {
    const open = new Set(domains().flatMap(({ node, takesRuns }) => (takesRuns === false ? [] : [node])));
    return [...open].flatMap((node) => statusCache.get(node)?.notice ?? []);
  };
  const builds = new BuildService(options, dependencies);
  const platforms = new PlatformBuilds({ ...dependencies, nodes, builds });
  const commands = new CommandService(dependencies);
  const releases = new ReleaseService(options, { ...dependencies, commands });
  const service = new RecordingDeployService({ ...dependencies, nodes, builds, releases });
  const jobs = new DeployJobs({ ...dependencies, service });
  const projects = new ProjectService({ ...dependencies, deploys: service });
  const projectJobs = new DeployJobs({ ...dependencies, service: projects });
  return {
    service,
    deployProject: (...request) => projectJobs.deploy(...request),
    deleteProject: (...request) => projects.delete(...request),
    deploy: (...request) => jobs.deploy(...request),
    exec: (request) => commands.exec(request),
    execScheduled: (request) => commands.execScheduled(request),
    awaitsBuild: (spec) => platforms.awaitsBuild(spec),
    start: () => {
      service.start();
      platforms.start();
    },
    stop: () => {
      platforms.stop();
      service.stop();
      releases.stop();
      builds.stop();
    },
  };
}
