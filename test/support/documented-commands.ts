/**
 * Runs the shell blocks of a page in bash. Every command must succeed, unless its comment says otherwise.
 * `# prints TEXT` is its whole standard output, `# shows TEXT` is a part of it, and `# fails with TEXT` means exit code
 * 1 with that text on standard error. A test node on free ports takes the place of `npm start`. A node that the page
 * starts in the background stops when the script ends.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from '../../site/navigation.ts';
import { BUNDLE, type DaemonProcess } from './daemon-process.ts';
import { EXAMPLES, FunctionUser } from './function-user.ts';

const PRELUDE = `
set -euo pipefail
trap 'echo "failed: $BASH_COMMAND" >&2' ERR
trap 'for job in $(jobs -pr); do kill $job; done; wait' EXIT
npx() {
  [ "$1" = fsched ] && shift
  # A node would take the client's token file for its own.
  [ "$1" != start ] || exec env -u FSCHED_API_TOKEN_FILE "$TEST_NODE" "$TEST_BUNDLE" "$@" $TEST_NODE_FLAGS
  "$TEST_NODE" "$TEST_BUNDLE" "$@"
}
fsched() { npx fsched "$@"; }
`;

interface Expectation {
  readonly command: string;
  readonly verb: string;
  readonly text: string;
}

/**
 * Turns the shell blocks into one script. For expectation N, the script saves standard output, standard error and the
 * exit code in N.out, N.err and N.code.
 */
function scriptOf(
  markdown: string,
  { rest, functionUrls, meshTarget, dataDir }: DaemonProcess,
): { script: string; expectations: Expectation[] } {
  const expectations: Expectation[] = [];
  const script = [...markdown.matchAll(/^```sh\n(.*?)^```$/gms)]
    .map(([, block]) => block)
    .join('')
    .replace(/^npm start &.*$/m, '')
    .replaceAll('127.0.0.1:8200', new URL(rest).host)
    .replaceAll('127.0.0.1:8300', meshTarget)
    .replaceAll('~/.local/state/fsched', dataDir)
    .replaceAll('.localhost:8400', functionUrls?.split('*')[1] ?? '$&')
    .replace(/^(.+?) +# (prints|shows|fails with) (.+)$/gm, (_, command, verb, text) => {
      const index = expectations.push({ command, verb, text }) - 1;
      return `code=0; ${command} >${index}.out 2>${index}.err || code=$?; echo $code >${index}.code`;
    });
  return { script: PRELUDE + script, expectations };
}

/** @param nodeFlags further flags for each node that the page starts */
export async function runPage(
  page: string,
  node: DaemonProcess,
  signal: AbortSignal,
  nodeFlags: readonly string[] = [],
): Promise<void> {
  using user = new FunctionUser(node);
  cpSync(EXAMPLES, join(user.directory, 'examples'), { recursive: true });
  const { script, expectations } = scriptOf(readFileSync(join(ROOT, page), 'utf8'), node);
  assert.notEqual(expectations.length, 0);
  const env = {
    ...node.environment,
    TEST_NODE: process.execPath,
    TEST_BUNDLE: BUNDLE,
    TEST_NODE_FLAGS: nodeFlags.join(' '),
  };
  await promisify(execFile)('bash', ['-c', script], { cwd: user.directory, env, signal });

  for (const [index, { command, verb, text }] of expectations.entries()) {
    const read = (kind: string): string => user.read(`${index}.${kind}`).toString().trim();
    const transcript = `${command} # ${verb} ${text}\n${read('out')}\n${read('err')}`;
    assert.equal(read('code'), verb === 'fails with' ? '1' : '0', transcript);
    if (verb === 'prints') assert.equal(read('out'), text, transcript);
    else assert.ok(read(verb === 'shows' ? 'out' : 'err').includes(text), transcript);
  }
}
