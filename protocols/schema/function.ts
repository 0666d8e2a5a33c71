/** Deployed functions: handlers, dependencies and scaling. */

import Type from 'typebox';
import { FetchPlan } from './fetch.ts';
import {
  Command,
  FileName,
  listOf,
  name,
  nullable,
  oneOf,
  Sha256,
  sentence,
  type Value,
  whole,
} from './fields.ts';
import { BlobRef } from './files.ts';
import { Image } from './oci-image.ts';
import { hasBehaviour, RuntimeRevision } from './runtime-revision.ts';
import { InterpreterRequirement, LANGUAGE_IDS, Platform, Runtime } from './runtime-version.ts';
import { CONTROL, PLAIN_PATH } from './text.ts';

/** The largest return value of a handler, as JSON. */
export const MAX_VALUE_BYTES = 6 * 1024 ** 2;
export const MAX_GRACE_MS = 300_000;
/** The time between SIGTERM and SIGKILL for a deployed function that sets none. */
export const DEFAULT_GRACE_MS = 2000;

export { Runtime };

export const ServerPortNumber = whole({
  minimum: 1,
  maximum: 65_535,
  description:
    'The port of a web server that does not read PORT. Default: 8080, or 20000 with network access.',
});
export const EventPath = Type.String({
  maxLength: 1024,
  pattern: '^/[!-~]*$',
  description: 'The path to which a web server gets the events of calls, runs and triggers. Default: /.',
  'x-expected': 'a path such as /events, without spaces',
});

export const HealthPath = Type.String({
  maxLength: 1024,
  pattern: '^/[!-~]*$',
  description: 'A web server gets traffic only while a GET of this path has a status below 400.',
  'x-expected': 'a path such as /health, without spaces',
});

export const SiteDirectory = Type.String({
  maxLength: 512,
  pattern: `^(?!/|(?:[^/]*/)*\\.\\.(?:/|$))[^\\\\${CONTROL}]+$`,
  description:
    "The directory to serve as a static site, or before a Fetch module. Of a static site's build, only this directory is stored.",
  examples: ['dist'],
  'x-expected': 'a directory in the project, such as dist or .',
});

type Served = { readonly static?: string | undefined; readonly fetch?: string | undefined } | undefined;
/** Returns the directory of a function that serves only files. */
export const siteDirectoryOf = (settings: Served): string | undefined =>
  settings?.fetch === undefined ? settings?.static : undefined;
/** Whether a function serves a directory before its Fetch module. */
export const hasFetchAssets = (settings: Served): boolean =>
  settings?.fetch !== undefined && settings.static !== undefined;

export const SiteFallback = Type.String({
  maxLength: 512,
  pattern: PLAIN_PATH,
  description: "The page that a static site serves for unknown paths, relative to the site's directory.",
  'x-expected': "a file in the site's directory, such as index.html",
});

export const Handler = Type.Object({
  runtime: oneOf([...LANGUAGE_IDS, 'provided', 'http'], {
    description: 'Language runtime. provided: `file` is a Lambda bootstrap. http: a web server.',
  }),
  file: Type.String({ maxLength: 1024, pattern: PLAIN_PATH, description: 'Module path in the bundle.' }),
  name: name(255, { description: "Name of the function in the handler's module." }),
  /** The shell command of a web server. */
  command: Type.Optional(Command),
  /** The language of the interpreter that the command starts, if the command clearly names an interpreter. */
  language: Type.Optional(Runtime),
  port: Type.Optional(ServerPortNumber),
  eventPath: Type.Optional(EventPath),
  /** A static site has this in place of a command. */
  site: Type.Optional(Type.Object({ directory: SiteDirectory, fallback: Type.Optional(SiteFallback) })),
  /** Fetch handlers have this in place of a command. */
  fetch: Type.Optional(FetchPlan),
});
export type Handler = Value<typeof Handler>;

export const HandlerException = Type.Object(
  {
    type: sentence({ maxLength: 256, description: 'Exception class.' }),
    message: sentence({ maxLength: 4096, description: 'Exception message.' }),
    stack: sentence({ maxLength: 16_384, description: 'Stack trace, as the runtime prints it.' }),
  },
  { description: 'The exception that a handler raised.' },
);
export type HandlerException = Value<typeof HandlerException>;

/** The platforms of a node's default Python and Node interpreters. */
export const Platforms = Type.Object({ python: Type.Optional(Platform), node: Type.Optional(Platform) });

/** Installed dependencies for one platform, as a gzipped tar archive. */
export const BuiltEnvironment = Type.Object({ platform: Platform, ...BlobRef.properties });
export type BuiltEnvironment = Value<typeof BuiltEnvironment>;

export const MAX_PLATFORMS = 32;

export const Dependencies = Type.Object({
  runtime: Runtime,
  /** Hash of the declared dependencies. Function versions with the same hash share a lock file. */
  manifest: Sha256,
  /** The lock file with the resolved dependency versions. */
  lock: BlobRef,
  environments: listOf(BuiltEnvironment, MAX_PLATFORMS),
});
export type Dependencies = Value<typeof Dependencies>;

/** The origin of code that a build command produced. The task's own file is the result of the build. */
export const CodeBuild = Type.Object({
  /** The bundle that was deployed. An update that changes the build starts from it. */
  source: Type.Object({ ...BlobRef.properties, fileName: FileName }),
  /** A hash of all inputs of the build. */
  key: Sha256,
  /** The architecture and C library of the node that built the code, such as x86_64-glibc2.36. */
  system: Platform,
  /** A hash of when the build's stored secrets were set. Absent if it had none. */
  secretsSet: Type.Optional(Sha256),
});
export type CodeBuild = Value<typeof CodeBuild>;

/** Which files of its Lambda layers a function also finds in its code. See node/code/runtimes/layer-copies.ts. */
const LayerCopies = oneOf(['all', 'data']);
export type LayerCopies = Value<typeof LayerCopies>;

/** Marks a task whose file is unpacked once per node and mounted read-only. */
export const Deployment = Type.Object({
  /** Null for a plain program, which is started by the task's command. */
  handler: nullable(Handler),
  dependencies: nullable(Dependencies),
  /** The required interpreter version. If absent, each node uses its default. */
  interpreter: Type.Optional(InterpreterRequirement),
  /** The container image that is the sandbox's root file system. If it is present, the handler's `file` is ignored. */
  image: Type.Optional(Image),
  revision: Type.Optional(RuntimeRevision),
  built: Type.Optional(CodeBuild),
  layerCopies: Type.Optional(LayerCopies),
});
export type Deployment = Value<typeof Deployment>;

/** Whether a task or a dispatch is for a web server. */
export const isServer = ({ deployment }: { readonly deployment?: Deployment | undefined }): boolean =>
  deployment?.handler?.runtime === 'http';

/** Whether a server has only workers, and no command that takes requests. */
export const lacksWebProcess = ({ deployment }: { readonly deployment?: Deployment | undefined }): boolean =>
  isServer({ deployment }) &&
  (deployment?.image ??
    deployment?.handler?.command ??
    deployment?.handler?.site ??
    deployment?.handler?.fetch) === undefined;

/** Whether a task or a dispatch may change its own files. A Lambda handler may not, also in an image. */
export const wantsLayer = (of: { readonly deployment?: Deployment | undefined }): boolean =>
  hasBehaviour(of, 'writableLayer') &&
  (isServer(of) || (of.deployment?.image !== undefined && of.deployment.handler === null));

/** The directory of a bundle that holds the function's merged Lambda layers. */
export const LAYERS_DIRECTORY = '.fsched-layers';

/** File names in the working directory of a build run. */
export const LOCK_FILE = 'fsched.lock';
export const ENVIRONMENT_FILE = 'fsched-environment.tar.gz';
export const CODE_FILE = 'fsched-code.tar.gz';

/**
 * `resolve` produces LOCK_FILE. `install` takes LOCK_FILE as its input and produces ENVIRONMENT_FILE. `build` executes
 * the run's command and produces CODE_FILE.
 */
export const BuildStep = Type.Object({
  stage: oneOf(['resolve', 'install', 'build']),
  runtime: Runtime,
  /** The platform to build for. A node with another platform refuses the step. */
  platform: Platform,
  /** The only directory that the stage `build` stores. */
  site: Type.Optional(SiteDirectory),
});
export type BuildStep = Value<typeof BuildStep>;

/** Whether a run or a dispatch builds dependencies. Such a build gets none of the function's variables or secrets. */
export const buildsDependencies = ({ build }: { readonly build?: BuildStep | undefined }): boolean =>
  build !== undefined && build.stage !== 'build';

/** The argument vector of a release command or a one-off command. */
export const ArgumentVector = Type.Array(
  Type.String({
    maxLength: 8192,
    pattern: '^[^\\u0000]*$',
    'x-expected': 'at most 8192 characters, none of them NUL',
  }),
  { minItems: 1, maxItems: 256, description: 'The program and its arguments. No shell is involved.' },
);

export const MAX_INSTANCES = 1000;

export const Scaling = Type.Object({
  minInstances: whole({ maximum: MAX_INSTANCES, description: 'Instances that stay resident without calls.' }),
  maxInstances: whole({ minimum: 1, maximum: MAX_INSTANCES, description: 'Limit on resident instances.' }),
  concurrency: whole({ minimum: 1, maximum: 1000, description: 'Simultaneous calls per instance.' }),
  idleTimeoutMs: whole({ maximum: 86_400_000, description: 'Time without calls until an instance stops.' }),
});
export type Scaling = Value<typeof Scaling>;

/** The stored idle timeout of a function that sets none. */
export const DEFAULT_IDLE_TIMEOUT_MS = 300_000;
/** The idle timeout of the last instance of a function that sets none. It lets a daily timer find that instance. */
const LAST_INSTANCE_MS = 25 * 3_600_000;

/** How long a function's last instance may stay idle, if memory is spare and its version is current. */
export const lastIdleTimeoutMs = ({ idleTimeoutMs }: Pick<Scaling, 'idleTimeoutMs'>): number =>
  idleTimeoutMs === DEFAULT_IDLE_TIMEOUT_MS ? LAST_INSTANCE_MS : idleTimeoutMs;

export const DEFAULT_SCALING: Scaling = {
  minInstances: 0,
  maxInstances: 100,
  concurrency: 1,
  idleTimeoutMs: DEFAULT_IDLE_TIMEOUT_MS,
};

/** The default scaling of web servers, which handle many requests at a time. 80 is Cloud Run's default concurrency. */
export const SERVER_SCALING: Scaling = { ...DEFAULT_SCALING, concurrency: 80 };
