/**
 * Calls the handler of index.mjs eight times between the markers of onepass.c: call.mjs EVENT
 * With ENDLESS in the environment, it then writes to descriptor 3 and calls it until it is killed.
 */

import { fsyncSync, writeSync } from 'node:fs';
import process from 'node:process';

const { handler } = await import(`${process.cwd()}/index.mjs`);

function mark(descriptor) {
  try {
    fsyncSync(descriptor);
  } catch {
    // fsync is expected to fail, because the marker is not a real file descriptor.
  }
}

for (let call = 0; call < 8; call++) {
  mark(0x7f5c0001);
  JSON.stringify(await handler(JSON.parse(process.argv[2])));
  mark(0x7f5c0002);
}

if (process.env.ENDLESS) {
  writeSync(3, 'warm');
  for (;;) JSON.stringify(await handler(JSON.parse(process.argv[2])));
}
