import assert from 'node:assert/strict';
import { test } from 'node:test';
import { payloadWarnings } from '../../../../../node/master/functions/deploy-code.ts';

test('a function URL gets a warning if its handler reads only payload format 1.0 and no format is set', async () => {
  const url = { url: 'public' } as const;
  for (const [settings, source, count] of [
    [url, 'return event["httpMethod"]', 1],
    [url, "const proxy = require('aws-serverless-express')", 1],
    [url, 'event.httpMethod ?? event.requestContext.http.method', 0],
    [url, 'event.get("httpMethod") or event["requestContext"]["http"]["method"]', 0],
    [url, 'return event', 0],
    [{ ...url, urlPayload: '2.0' }, 'event.httpMethod', 0],
    [{}, 'event.httpMethod', 0],
  ] as const)
    assert.equal((await payloadWarnings(settings, async () => source)).length, count, source);
});
