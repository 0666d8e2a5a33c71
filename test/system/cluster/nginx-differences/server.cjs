/**
 * A web server that sends any bytes. The variable REPLIES, which the test puts before this source, has the reply for
 * each value of the request header `case`. Without a reply, the server describes the request as it has arrived.
 */
const IGNORED =
  /^(host|case|connection|content-length|transfer-encoding|traceparent|x-forwarded-.*|x-request-id):/i;

async function serve(socket) {
  const chunks = socket.setEncoding('latin1')[Symbol.asyncIterator]();
  let unread = '';
  async function take(lengthOf) {
    while (lengthOf() < 0) {
      const { value, done } = await chunks.next();
      if (done) throw new Error('the connection has ended');
      unread += value;
    }
    const taken = unread.slice(0, lengthOf());
    unread = unread.slice(taken.length);
    return taken;
  }
  const takeBytes = (count) => take(() => (unread.length < count ? -1 : count));
  const takeLine = async () => (await take(() => unread.indexOf('\n') + 1 || -1)).slice(0, -2);
  async function takeLines() {
    const lines = [];
    for (let line = await takeLine(); line !== ''; line = await takeLine()) lines.push(line);
    return lines;
  }
  async function takeChunks() {
    for (let body = ''; ; await takeLine()) {
      const size = Number.parseInt(await takeLine(), 16);
      if (size === 0) return [body, ...(await takeLines())];
      body += await takeBytes(size);
    }
  }

  for (;;) {
    const [first, ...lines] = await takeLines();
    const header = (name) => lines.find((line) => line.toLowerCase().startsWith(`${name}: `))?.split(': ')[1];
    const reply = REPLIES[header('case')];
    if (reply?.isEarly) socket.write(reply.bytes, 'latin1');
    const body = header('transfer-encoding')
      ? await takeChunks()
      : [await takeBytes(Number(header('content-length') ?? 0))];
    if (reply === undefined) {
      const parts = [first.replace(' HTTP/1.1', ''), ...lines.filter((line) => !IGNORED.test(line)), ...body];
      const seen = parts.filter(Boolean).join('; ');
      socket.write(
        `HTTP/1.1 200 OK\r\nOrigin: server\r\nContent-Length: ${seen.length}\r\n\r\n${seen}`,
        'latin1',
      );
    } else if (!reply.isEarly) socket.write(reply.bytes, 'latin1');
    if (reply?.closes) return socket.end();
  }
}

require('node:net')
  .createServer((socket) => serve(socket.on('error', () => {})).catch(() => socket.destroy()))
  .listen(process.env.PORT, '127.0.0.1', () => process.send?.('listening'));
