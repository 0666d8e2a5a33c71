/**
 * Turns a function that uses the AWS Lambda Web Adapter (awslabs/aws-lambda-web-adapter) into a web server. The adapter
 * starts the function's server and passes requests to it, which is what fsched does for a server.
 */
import { posix } from 'node:path';
import { shellQuoted } from '../../../node/base/lib/shell-quote.ts';
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import { type Data, ProjectError } from '../reading/document.ts';
import type { PlannedFunction } from '../reading/plan.ts';
import type { ProjectTree } from '../reading/project-tree.ts';
import type { Reading } from '../reading/reading.ts';

const WRAPPER = 'AWS_LAMBDA_EXEC_WRAPPER';
const PREFIX = 'AWS_LWA_';
/** The adapter also reads these variables without PREFIX. */
const UNPREFIXED = /^(?:PORT|HOST|READINESS_CHECK_(?:PORT|PATH|PROTOCOL)|REMOVE_BASE_PATH|ASYNC_INIT)$/;
const DEFAULT_PORT = '8080';
const DEFAULT_EVENT_PATH = '/events';

type Verdict = { readonly listed: string } | { readonly refused: string } | null;

const READINESS = { listed: 'the server counts as ready when it accepts a connection' };
/** What happens to each of the adapter's variables. Null means that it is translated, or has no effect here. */
const VARIABLES: Readonly<Record<string, (value: string, paths: readonly string[]) => Verdict>> = {
  PORT: (port) => (/^\d{1,5}$/.test(port) ? null : { refused: 'expected a port number' }),
  PASS_THROUGH_PATH: () => null,
  // Responses always stream, and a start is not limited to Lambda's ten seconds.
  INVOKE_MODE: () => null,
  ASYNC_INIT: () => null,
  HOST: (host) =>
    /^(?:127\.0\.0\.1|0\.0\.0\.0|localhost|\[?::1?\]?)$/.test(host)
      ? null
      : { refused: 'requests go only to the loopback address; remove it' },
  READINESS_CHECK_PROTOCOL: (protocol) => (protocol.toLowerCase() === 'tcp' ? null : READINESS),
  READINESS_CHECK_PORT: () => READINESS,
  READINESS_CHECK_PATH: () => READINESS,
  READINESS_CHECK_HEALTHY_STATUS: () => READINESS,
  READINESS_CHECK_MIN_UNHEALTHY_STATUS: () => READINESS,
  ENABLE_COMPRESSION: (value) => (value === 'true' ? { listed: 'responses are not compressed' } : null),
  ERROR_STATUS_CODES: () => ({ listed: 'every status but 2xx fails an event, and none fails a request' }),
  REMOVE_BASE_PATH: (base, paths) =>
    paths.some((path) => path.startsWith(base))
      ? {
          refused: `the server would get paths that start with ${base}; remove that from the routes, and remove the variable`,
        }
      : { listed: 'paths reach the server unchanged, and have no stage prefix' },
  AUTHORIZATION_SOURCE: () => ({ refused: 'headers are not renamed; read that header in the application' }),
  LAMBDA_RUNTIME_API_PROXY: () => ({
    refused: 'requests would bypass the proxy, which is an extension; remove it',
  }),
};

/** Whether an entry of a function's layers names the adapter, in an ARN or anywhere inside an intrinsic function. */
export const isAdapterLayer = (written: Data): boolean =>
  /:layer:LambdaAdapterLayer/.test(JSON.stringify(written) ?? '');

const variablesOf = ({ config, secretEnvironment }: PlannedFunction): Readonly<Record<string, string>> => ({
  ...config.environment,
  ...secretEnvironment,
});

/** Decides whether the adapter would start, and records that in `hasWebAdapter`. */
export function detectWebAdapter(
  planned: PlannedFunction,
  tree: ProjectTree,
  reading: Pick<Reading, 'report' | 'warn'>,
): PlannedFunction {
  const { name, code, config, hasWebAdapter: hasLayer = false } = planned;
  const variables = variablesOf(planned);
  const isConfigured = Object.keys(variables).some((each) => each.startsWith(PREFIX));
  // The content of an image is unknown here, so only the adapter's variables reveal it.
  if (code.type === 'registry') {
    // The variables may be shared with other functions, and a command usually names a handler.
    const hasCommand = config.handler !== undefined;
    if (isConfigured && hasCommand)
      reading.warn(
        `${name} (Lambda Web Adapter)`,
        'an image with a command runs as a Lambda handler; for a web server, set the command in the Dockerfile',
      );
    return { ...planned, hasWebAdapter: isConfigured && !hasCommand };
  }
  // The layer's ARN may be a parameter, and other layers have a wrapper at the same path.
  const { handler = '' } = config;
  const startsFile =
    handler.endsWith('.sh') || (code.type === 'path' && tree.has(posix.join(code.path, handler)));
  const isWrapped = variables[WRAPPER] === '/opt/bootstrap';
  const hasWebAdapter = isProvided(config)
    ? hasLayer || isConfigured || (isWrapped && handler.endsWith('.sh'))
    : isWrapped && (hasLayer || isConfigured || startsFile);
  if (hasLayer && !hasWebAdapter)
    reading.report(
      `${name} (Lambda Web Adapter)`,
      `without ${WRAPPER}=/opt/bootstrap, the handler gets the events`,
    );
  return { ...planned, hasWebAdapter };
}

const isProvided = ({ runtime }: FunctionConfig): boolean => runtime?.startsWith('provided') ?? false;

/**
 * Replaces the handler of a function that has the adapter by a server. Settings from the command line stay.
 * @param paths the paths of the function's routes
 * @throws ProjectError
 */
export function asServer(
  { hasWebAdapter, ...planned }: PlannedFunction,
  paths: readonly string[],
  reading: Pick<Reading, 'report' | 'warn'>,
): PlannedFunction {
  const { name, code, config } = planned;
  const variables = variablesOf(planned);
  if (!hasWebAdapter) {
    if (variables[WRAPPER] && !isProvided(config))
      reading.report(`${name} (${WRAPPER})`, 'the wrapper is not run; the handler starts directly');
    return planned;
  }
  for (const [variable, value] of Object.entries(variables)) {
    const key = variable.startsWith(PREFIX) ? variable.slice(PREFIX.length) : UNPREFIXED.exec(variable)?.[0];
    if (key === undefined || (key === variable && PREFIX + key in variables)) continue;
    const verdict = Object.hasOwn(VARIABLES, key)
      ? VARIABLES[key]?.(value, paths)
      : { listed: 'not applied' };
    if (!verdict) continue;
    if ('listed' in verdict) reading.report(`${name} (${variable})`, verdict.listed);
    // With --image-mode server, the user has chosen to run the server without its adapter.
    else if (config.image_mode === 'server') reading.warn(`${name} (${variable})`, verdict.refused);
    else throw new ProjectError(`${name}: ${variable}: ${verdict.refused}`);
  }
  reading.report(
    `${name} (Lambda Web Adapter)`,
    'it runs as a web server, without the headers x-amzn-request-context and x-amzn-lambda-context',
  );
  const port = variables.AWS_LWA_PORT ?? variables.PORT;
  const { handler, runtime, ...others } = config;
  const common = {
    event_path: variables.AWS_LWA_PASS_THROUGH_PATH ?? DEFAULT_EVENT_PATH,
    // As on Lambda, an instance takes one request at a time.
    concurrency: 1,
  };
  if (code.type === 'registry') {
    // Without a variable here, the Dockerfile may set one, and the image's own port is the best evidence.
    return {
      ...planned,
      config: { ...common, ...(port && { port: Number(port) }), ...others, image_mode: 'server' },
    };
  }
  const exports = [
    'LAMBDA_TASK_ROOT="$PWD"',
    'AWS_LAMBDA_FUNCTION_NAME="$K_SERVICE"',
    // A proxy in front of the application has AWS_LWA_PORT, and the application has PORT.
    ...(config.environment?.PORT && config.environment.PORT !== port
      ? [`PORT=${shellQuoted(config.environment.PORT)}`]
      : []),
  ];
  const serve = `export ${exports.join(' ')}; ${startOf(handler ?? 'bootstrap', isProvided(config))}`;
  const language = runtime === undefined || isProvided(config) ? {} : { runtime };
  return {
    ...planned,
    config: { ...common, serve, port: Number(port ?? DEFAULT_PORT), ...language, ...others },
  };
}

/** The adapter's own bootstrap executes the handler. A custom runtime prefers a bootstrap in the code. */
function startOf(handler: string, isCustom: boolean): string {
  const start = `exec ./${shellQuoted(handler)}`;
  return isCustom && handler !== 'bootstrap' ? `test -e bootstrap && exec ./bootstrap; ${start}` : start;
}
