/** The protected server. It compresses for about 4 ms, and responds with the time that this took. */
import { randomBytes } from 'node:crypto';
import { createServer } from 'node:http';
import { deflateSync } from 'node:zlib';

const text = Buffer.from(randomBytes(50_000).toString('hex'));

createServer({ keepAliveTimeout: 0 }, (_, response) => {
  const startMs = performance.now();
  deflateSync(text);
  response.end((performance.now() - startMs).toFixed(3));
}).listen(process.env.PORT, '127.0.0.1');
