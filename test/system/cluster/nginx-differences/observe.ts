/** Sends one raw request, and describes in one line what a client learns from the response. */
import { connect } from 'node:net';
import { within } from '../conformance/patience.ts';
import type { Case } from './cases.ts';

/** Each proxy frames a response in its own way, and adds headers of its own. */
const IGNORED =
  /^(origin|date|server|connection|keep-alive|content-length|transfer-encoding|x-amzn-requestid|x-accel-buffering):/;

/** `name` selects the server's reply. */
export async function observe(port: number, name: string, given: Case): Promise<string> {
  const { line = 'GET / HTTP/1.1', headers = [], body = '', halfCloses = false } = given;
  const head = [line, 'Host: raw.localhost', `Case: ${name}`, 'Connection: close', ...headers, '', ''].join(
    '\r\n',
  );
  const awaitsContinue = headers.includes('Expect: 100-continue');
  const socket = connect(port, '127.0.0.1').setEncoding('latin1');
  let received = '';
  let wasReset = false;
  socket.write(awaitsContinue ? head : head + body, 'latin1');
  if (halfCloses) socket.end();
  socket.on('data', (bytes: string) => {
    if (awaitsContinue && received === '' && bytes.startsWith('HTTP/1.1 100')) socket.write(body, 'latin1');
    received += bytes;
  });
  socket.on('error', () => {
    wasReset = true;
  });
  await within(`the end of "${name}"`, new Promise((resolve) => socket.once('close', resolve))).finally(() =>
    socket.destroy(),
  );
  const description = describe(received, line.startsWith('HEAD '), wasReset);
  return description.replace(/(.)\1{19,}/gs, (run, letter) => `${letter}*${run.length}`);
}

function describe(received: string, isHead: boolean, wasReset: boolean): string {
  if (received === '') return 'no response';
  const end = received.indexOf('\r\n\r\n');
  if (end < 0 || !received.startsWith('HTTP/1.1 ')) return 'not HTTP';
  const rest = received.slice(end + 4);
  const [first = '', ...given] = received.slice(0, end).split('\r\n');
  const status = first.slice('HTTP/1.1 '.length).trim();
  const lines = given.map((line) => line.replace(/^[^:]*/, (name) => name.toLowerCase()));
  // The order matters only among the lines of one name.
  const shown = lines
    .filter((line) => !IGNORED.test(line))
    .sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
  if (status.startsWith('1'))
    return `${[status, ...shown].join(' | ')} > ${describe(rest, isHead, wasReset)}`;
  if (!lines.includes('origin: server')) return `${status.slice(0, 3)} from the proxy`;
  const length = lines.find((line) => nameOf(line) === 'content-length');
  if (isHead || /^[23]04/.test(status)) return [status, ...shown, length, rest].filter(Boolean).join(' | ');
  const body = lines.includes('transfer-encoding: chunked')
    ? readChunks(rest)
    : [rest, (length ? Number(length.split(':')[1]) !== rest.length : wasReset) && 'incomplete'];
  return [status, ...shown, ...body].filter(Boolean).join(' | ');
}

const nameOf = (line: string): string => line.slice(0, line.indexOf(':'));

/** Returns the body, and then its trailers or the word "incomplete". */
function readChunks(framed: string): string[] {
  for (let body = '', rest = framed; ;) {
    const [line, digits = ''] = /^([\da-f]+).*\r\n/i.exec(rest) ?? [];
    if (line === undefined) return [body, 'incomplete'];
    const size = Number.parseInt(digits, 16);
    if (size === 0) return [body, ...rest.slice(line.length).split('\r\n')];
    body += rest.slice(line.length, line.length + size);
    rest = rest.slice(line.length + size + 2);
  }
}
