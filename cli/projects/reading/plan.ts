/** The deployment plan: what a project file specifies, independent of the file's format. */

import type { Authorizer } from '../../../protocols/schema/authorizer.ts';
import type { Cors } from '../../../protocols/schema/cors.ts';
import type { SourceFields } from '../../../protocols/schema/event-source-fields.ts';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import type { Route, RouteSet } from '../../../protocols/schema/route-set.ts';

/** What the `Metadata` of a SAM function or layer says about its build. Paths are relative to the project file. */
export interface BuildRequest {
  readonly logicalId: string;
  /** Absent if the runtime decides. */
  readonly method?: string;
  /** The program to build, if a Cargo project has several. */
  readonly binary?: string;
  readonly trimsPaths?: boolean;
  readonly sourceDirectory?: string;
  readonly makefileDirectory?: string;
  readonly workingDirectory?: string;
}

/** A build that runs on the cluster. */
export interface Recipe {
  readonly title: string;
  /** The directory of sources to upload, and patterns that exclude the results of local builds. */
  readonly root: string;
  readonly patterns: readonly string[];
  /** The toolchains that a node needs. */
  readonly tools: readonly string[];
  /** Shell commands that start in `root` and put their result into $ARTIFACTS_DIR. */
  readonly script: string;
}

export interface Layer {
  /** A directory or an archive. */
  readonly path: string;
  /** Absent if the layer is already laid out like /opt. */
  readonly build?: BuildRequest | undefined;
  /** Globs that include files of the directory, or exclude them with a leading `!`. */
  readonly patterns?: readonly string[];
  /** The location in the project file that defines the layer. */
  readonly origin: string;
}

/** Paths are relative to the project file. Functions with equal code share one upload. */
export type Code =
  /** The image is named by the function's `image` setting. */
  | { readonly type: 'registry'; readonly layers: readonly [] }
  | {
      readonly type: 'inline';
      readonly file: string;
      readonly text: string;
      readonly layers: readonly Layer[];
    }
  | {
      readonly type: 'path';
      readonly path: string;
      readonly layers: readonly Layer[];
      /** Globs that include files, or exclude them with a leading `!`. The last match decides. */
      readonly patterns: readonly string[];
      /** Further patterns, which can exclude only the files that look private. */
      readonly privatePatterns?: readonly string[];
      /** Texts by path in the bundle. They replace the files of the directory. */
      readonly generated?: Readonly<Record<string, string>>;
      /** The build whose result is the code. `path` need not exist then. */
      readonly recipe?: Recipe;
    };

export const IN_REGISTRY: Code = { type: 'registry', layers: [] };

export interface PlannedFunction {
  readonly name: string;
  readonly code: Code;
  readonly config: FunctionConfig;
  /** Environment variables that are stored encrypted. */
  readonly secretEnvironment: Readonly<Record<string, string>>;
  /** The parts that a stage removes, unless `config` sets them again. */
  readonly removed?: readonly string[];
  /** The alias that is moved to the deployed version. */
  readonly alias?: string | undefined;
  /** From a reader: how `sam build` would build the code. In the finished plan, the code has a recipe instead. */
  readonly build?: BuildRequest | undefined;
  /** From a reader: whether a layer is the Lambda Web Adapter. In the finished plan, the function is a server instead. */
  readonly hasWebAdapter?: boolean;
  /** Set if `config.calls` comes from a policy. The function deploys without it on a cluster that lacks that. */
  readonly hasInferredCalls?: true;
  /** Set for a plain resource beside SAM's functions, which deploy without it if the cluster refuses it. */
  readonly isOptional?: true;
}

export interface PlannedSchedule {
  readonly name: string;
  readonly functionName: string;
  readonly cron: string;
  readonly timezone: string;
  /** The event to send. If undefined, an event in EventBridge's scheduled event format is sent. */
  readonly event: unknown;
  readonly command?: readonly string[];
  readonly paused: boolean;
}

/** An event source, with the field names of REST. */
export type PlannedSource = SourceFields & { readonly name: string; readonly function_name: string };

/** The settings that all routes of one API Gateway API share. */
export interface Api {
  readonly path: string;
  readonly cors?: Cors | undefined;
  readonly stage?: string | undefined;
  readonly variables?: Readonly<Record<string, string>> | undefined;
  readonly binaryMediaTypes?: readonly string[] | undefined;
}

/** The authorizer of a route, and the scopes that the route requires of it. */
export interface Guard extends Pick<Route, 'scopes'> {
  readonly authorizer: Authorizer;
  /** The id of the resource that the Serverless Framework generates for it, and for others with that id. */
  readonly generatedId?: string;
}

export interface PlannedRoute extends Route {
  readonly api: Api;
  /** `assemble` turns it into `authorizer` and `scopes`. */
  readonly guard?: Guard;
}

export interface ProjectPlan {
  readonly name: string;
  readonly functions: readonly PlannedFunction[];
  readonly schedules: readonly PlannedSchedule[];
  /** Absent if there are none. */
  readonly sources?: readonly PlannedSource[];
  readonly http: Omit<RouteSet, 'name' | 'tenant' | 'updatedAtMs'> | null;
}

/** One function of a file, with its events. */
export interface Unit {
  readonly planned: PlannedFunction;
  readonly routes: readonly PlannedRoute[];
  readonly schedules: readonly PlannedSchedule[];
  readonly sources?: readonly PlannedSource[];
}

type Defined<T> = { [K in keyof T]?: Exclude<T[K], undefined> };

/** Returns a copy of the object without its undefined fields. */
export const defined = <T extends object>(fields: T) =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Defined<T>;

export const referenceTo = ({ name, alias }: Pick<PlannedFunction, 'name' | 'alias'>): string =>
  alias === undefined ? name : `${name}@${alias}`;
