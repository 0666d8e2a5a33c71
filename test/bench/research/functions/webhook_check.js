/** Checks the signatures of messages from other services (HMAC). Size: KiB of a message; eight of them arrive. */
import { createHmac } from 'node:crypto';

const size = Number(process.argv.at(-1));
let last = '';
for (let message = 0; message < 8; message++) {
  const body = Buffer.alloc(size * 1024, `message ${message} `);
  last = createHmac('sha256', 'a shared secret').update(body).digest('hex');
}
console.log(last);
