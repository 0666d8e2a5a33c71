/** Finds out whether a Python program starts a web server, and how that gets its port. Pure. */
import type { Module } from './python-modules.ts';

export interface Listening {
  /** The file with the call that starts the server. */
  readonly file: string;
  /** What precedes and follows the program's name, so that it listens on $PORT. */
  readonly before?: string;
  readonly after?: string;
  /** The port of a server that cannot be given one. */
  readonly port?: number;
  /** Whether the call turns on a debugger, which would let visitors read or run code. */
  readonly isDebug: boolean;
  /** Whether it may serve the project's own files, as a helper for previews does. */
  readonly servesFiles: boolean;
}

const MAX_MATCHES = 16;
/** How many characters may lie between an option and the name of its subcommand. */
const NEAR = 4096;
export const MAIN_GUARD = /^if \(?__name__ {0,4}== {0,4}["']__main__["']/m;
/** The libraries that serve HTTP, with the port that each takes if it is given none. Earlier ones run later ones. */
const LIBRARIES: ReadonlyMap<string, number | undefined> = new Map([
  ['uvicorn', 8000],
  ['waitress', 8080],
  ['gradio', 7860],
  ['nicegui', 8080],
  ['dash', undefined],
  ['aiohttp.web', 8080],
  ['sanic', 8000],
  ['bottle', 8080],
  ['cherrypy', 8080],
  ['flask', 5000],
  ['quart', 5000],
  ...'http.server wsgiref werkzeug tornado twisted.web gevent.pywsgi cheroot hypercorn granian gunicorn'
    .split(' ')
    .map((name) => [name, undefined] as const),
]);
/** The calls that start a server. A bare `run` must have a server's argument. */
const STARTERS = [
  'serve_forever|serve|listen|listenTCP|launch|quickstart|run_app|run_simple|run_server|make_server|TCPSite',
  String.raw`\w{0,16}(?:HTTP|TCP|WSGI)Server(?=\(\()|uvicorn\.Config`,
  String.raw`(?:\w{0,32}app(?:\(\))?|application|server|socketio|uvicorn|bottle|ui)\.run`,
  String.raw`(?<!\.)run(?=\((?:app|host|port)\b)`,
].join('|');
const START = new RegExp(String.raw`\b(?<!def )(?:${STARTERS})\((?=((?:[^()]|\([^()]{0,64}\)){0,200}))`, 'g');
/** A WSGI request's `environ` has a SERVER_PORT too. */
const VARIABLE =
  /(?:(?:os\.environ|environ(?=.{1,6}["']PORT))(?:\.get\(|\[)|getenv\()\s{0,32}["']((?:[A-Z0-9_]{1,64}_)?PORT)["']/g;
const OWN_PREFIX = /^(?:HTTP|WEB|APP|SERVER|LISTEN|BIND|FLASK)_PORT$/;
const OPTION =
  /(?:\b(\w{1,64})\.add_(?:argument|option)|\boption)\(\s{0,32}(?:["']-\w["'],\s{0,32})?["']--port["']|\bdefine\(\s{0,32}["']port["']/g;
const DEBUG = /\b(?:debug|use_debugger)\b["'\]]{0,2}\s{0,4}[=:]\s{0,4}(?:True|1)\b/i;
const SERVING_COMMAND = /^(?:run|start|serve|server|runserver|web|http|ui)$/;

const libraryOf = (modules: readonly Module[]): string | undefined => {
  const imported = new Set(
    modules.flatMap(({ imports }) =>
      imports.flatMap(({ module, names }) => [
        module.split('.', 1).join(),
        module.split('.', 2).join('.'),
        ...names.map((name) => `${module}.${name}`),
      ]),
    ),
  );
  return LIBRARIES.keys().find((name) => imported.has(name));
};

/** The subcommand of argparse or click that an option belongs to, or '' if it belongs to the program. */
function subcommandOf(code: string, { 1: parser, index }: RegExpExecArray): string {
  if (parser !== undefined) {
    const made = String.raw`\b${parser} ?= ?\w{1,64}\.add_parser\(\s{0,32}["']([\w-]{1,32})["']`;
    return (
      [...code.slice(Math.max(0, index - 2 * NEAR), index).matchAll(new RegExp(made, 'g'))].at(-1)?.[1] ?? ''
    );
  }
  const decorators = code.slice(Math.max(0, code.lastIndexOf('def ', index), index - NEAR), index);
  const command = /^@(?!click\.)\w{1,64}\.command\((?:(?:name=)?["']([\w-]{1,32})["'])?/m.exec(decorators);
  if (command === null) return '';
  return command[1] ?? /^(?:async )?def (\w{1,32})/m.exec(code.slice(index, index + NEAR))?.[1] ?? '';
}

/** The option of another subcommand may be the port of something else, such as a database. */
function optionIn({ code }: Module): string | undefined {
  const commands = Array.from(code.matchAll(OPTION).take(MAX_MATCHES), (match) => subcommandOf(code, match));
  const command = commands.find((each) => SERVING_COMMAND.test(each)) ?? commands.find((each) => each === '');
  // Tornado takes a value only after an equals sign.
  return command === undefined ? undefined : `${command && ` ${command}`} --port=$PORT`;
}

/** The number among the arguments of a call, or the value of the constant that they name. */
function fixedPort(code: string, calls: readonly string[]): number | undefined {
  const values = calls.flatMap(
    (call) =>
      /port ?= ?(\w{1,32})\b(?![.(])|(?:^|, ?)(\d{2,5}|\w{0,16}(?:PORT|port))(?=[,)]|$)/
        .exec(call)
        ?.slice(1) ?? [],
  );
  const numbers = values
    .slice(0, 4)
    .map((value = '') =>
      /^\d*$/.test(value) ? value : new RegExp(String.raw`\b${value} ?= ?(\d{2,5})\b`).exec(code)?.[1],
    );
  return numbers.map(Number).find((port) => port > 0 && port < 65_536);
}

/** The code of an imported module, which skips what follows its check of `__name__`. */
const importedPart = (module: Module): Module => ({
  ...module,
  code: module.code.split(MAIN_GUARD, 1).join(),
});

const callsIn = ({ code }: Module): string[] =>
  Array.from(code.matchAll(START).take(MAX_MATCHES), ([, values = '']) => values);

/**
 * Returns null if the program starts no web server.
 * @param reached the program's module, and then those that it imports
 * @param isOwn whether a variable such as SHOP_PORT is the port of this project, and not of a service that it uses
 */
export function listeningOf(
  reached: readonly Module[],
  isOwn: (variable: string) => boolean,
): Listening | null {
  const modules = reached.map((module, index) => (index === 0 ? module : importedPart(module)));
  const starter = libraryOf(modules) && modules.find((module) => callsIn(module).length > 0);
  if (!starter) return null;
  const calls = callsIn(starter);
  const found = {
    file: starter.file,
    servesFiles: modules.some(({ code }) => /(?:Simple|CGI)HTTPRequestHandler/.test(code)),
    isDebug:
      [modules[0], starter].some((each) => DEBUG.test(each?.code ?? '')) ||
      calls.some((call) => /, ?True\b/.test(call)),
  };
  const after = modules.values().map(optionIn).find(Boolean);
  if (after !== undefined) return { ...found, after };
  const variables = modules.flatMap(({ code }) =>
    Array.from(code.matchAll(VARIABLE).take(MAX_MATCHES), ([, name = '']) => name),
  );
  if (variables.includes('PORT')) return found;
  const variable = variables.find((name) => OWN_PREFIX.test(name) || isOwn(name));
  if (variable !== undefined) return { ...found, before: `${variable}=$PORT ` };
  const takesDefault = !calls.some((call) => /port|\*/i.test(call));
  const port =
    fixedPort(starter.code, calls) ??
    (takesDefault ? LIBRARIES.get(libraryOf([starter]) ?? libraryOf(modules) ?? '') : undefined);
  return { ...found, ...(port !== undefined && { port }) };
}
