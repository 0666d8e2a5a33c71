/** Functions that stream their responses. The request path selects the behaviour of each function. */

export const STREAMING_HANDLER = `
const { pipeline } = require('node:stream/promises');
const { setTimeout: sleep } = require('node:timers/promises');
const BLOCK = Buffer.alloc(1024 * 1024, 'x');
let produced = 0;
exports.handler = awslambda.streamifyResponse(async (event, stream) => {
  const [, action, count] = (event.rawPath ?? event.path).split('/');
  if (action === 'json') return void stream.end('{"n":12345678901234567890}');
  if (action === 'binary') return void stream.end(Buffer.of(255, 0, 1));
  if (action === 'produced') return void stream.end(String(produced));
  if (action === 'early') throw new Error('before the first write');
  const headers = { 'Content-Type': 'text/event-stream', ...(action === 'long' && { 'Content-Length': 2 }) };
  stream = awslambda.HttpResponseStream.from(stream, { statusCode: 201, headers, cookies: ['a=1; Domain=x'] });
  if (action === 'bytes')
    return pipeline(function* () { for (produced = 1; produced <= count; produced++) yield BLOCK; }, stream);
  stream.write('first');
  if (action === 'throw') throw new RangeError('midway');
  if (action === 'exit') process.kill(process.pid, 'SIGKILL');
  if (action === 'forever') for (;;) await sleep(1000);
  stream.end('last');
});
`;

export const STREAMING_SERVER = `
const { createHash } = require('node:crypto');
const { pipeline } = require('node:stream');
const BLOCK = Buffer.alloc(1024 * 1024, 'x');
let open = 0;
require('node:http').createServer(async (request, response) => {
  const [, action, count] = request.url.split('/');
  if (action === 'open') return response.end(String(open));
  if (action === 'echo') return request.pipe(response);
  if (action === 'bytes')
    return pipeline(function* () { for (let n = 0; n < count; n++) yield BLOCK; }, response, () => {});
  if (action === 'forever' || action === 'cut') {
    open += 1;
    response.on('close', () => open--).write('first', () => action === 'cut' && response.destroy());
    return;
  }
  const { method, url, headers } = request;
  let size = 0;
  for await (const chunk of request) size += chunk.length;
  response.writeHead(202, { 'set-cookie': ['a=1', 'b=2'], 'x-accel-redirect': '/private', 'x-name': headers['x-name'] ?? '' });
  response.end(Buffer.from(JSON.stringify({ method, url, headers, size })));
}).on('upgrade', (request, socket) => {
  const key = request.headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
  const accept = createHash('sha1').update(key).digest('base64');
  open += 1;
  socket.on('error', () => {}).on('close', () => open--);
  socket.write('HTTP/1.1 101 Switching Protocols\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\nSec-WebSocket-Accept: ' + accept + '\\r\\n\\r\\nhello');
  socket.pipe(socket);
}).listen(process.env.PORT);
`;
