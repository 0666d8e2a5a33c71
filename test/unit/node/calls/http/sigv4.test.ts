import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import { isSignedBy, parseSignature } from '../../../../../node/calls/http/lambda/sigv4.ts';

const SIGNED_AT_MS = Date.parse('2025-01-31T12:00:00Z');
/** Signatures that botocore computed for GET /2015-03-31/functions with each query and the secret `secret`. */
const SIGNATURES = {
  'b=2&a=1': '97d7908e1f5cdef2dc0a20703bd3cfc1313ef8dfb2d3b2ffc8c222f1769d802e',
  'a=2&a=10&a=1': 'afb18d388601773e8ae591d2a79ec099cf9f932b2f7cc387e4f2f1f985bfd231',
  'a-b=1&a=2&A=3&empty=': 'c4f9adb94b957ad6c4da02d469f2871e9686194fceb6b82cced0710a114c8bf4',
  'Marker=a%2Fb%20c&FunctionVersion=ALL': 'bb478b5cc232ba95102496556bd8e013805127e137058d8482b445df1197518c',
};

const headersWith = (signature: string) => ({
  host: ['localhost'],
  'x-amz-date': ['20250131T120000Z'],
  authorization: [
    `AWS4-HMAC-SHA256 Credential=KEY/20250131/us-east-1/lambda/aws4_request, SignedHeaders=host;x-amz-date, Signature=${signature}`,
  ],
});

test('a signature is valid from five minutes before its time to five minutes after it', () => {
  const headers = headersWith(SIGNATURES['b=2&a=1']);
  for (const direction of [-1, 1]) {
    assert.equal(parseSignature(headers, SIGNED_AT_MS + direction * 300_000).accessKeyId, 'KEY');
    assert.throws(() => parseSignature(headers, SIGNED_AT_MS + direction * 300_001), { code: 'FORBIDDEN' });
  }
});

test('an AWS signature covers the query parameters sorted by name and then by value', () => {
  for (const [query, signature] of Object.entries(SIGNATURES)) {
    const headers = headersWith(signature);
    const accepts = (sent: string) =>
      isSignedBy('secret', parseSignature(headers, SIGNED_AT_MS), {
        method: 'GET',
        url: `/2015-03-31/functions?${sent}`,
        headers,
        bodySha256: hash('sha256', ''),
      });
    assert.deepEqual(
      [query, query.split('&').reverse().join('&'), `${query}0`].map(accepts),
      [true, true, false],
      query,
    );
  }
});

test('a cached signing key is used only for its own secret and scope', () => {
  const headers = headersWith(SIGNATURES['b=2&a=1']);
  const signature = parseSignature(headers, SIGNED_AT_MS);
  const request = {
    method: 'GET',
    url: '/2015-03-31/functions?b=2&a=1',
    headers,
    bodySha256: hash('sha256', ''),
  };
  const elsewhere = { ...signature, scope: signature.scope.replace('us-east-1', 'eu-west-1') };
  const attempts = [
    ['other', signature],
    ['secret', elsewhere],
    ['secret', signature],
    ['other', signature],
  ] as const;
  assert.deepEqual(
    attempts.map(([secret, each]) => isSignedBy(secret, each, request)),
    [false, false, true, false],
  );
});

test('a signature that is malformed, leaves out a header or has the scope of another day is refused with the cause', () => {
  const headers = headersWith(SIGNATURES['b=2&a=1']);
  const replacing = (text: string, by: string) => ({
    authorization: headers.authorization.map((each) => each.replace(text, by)),
  });
  for (const [change, cause] of [
    [{ authorization: undefined }, /Authorization header must be/],
    [replacing('Signature=', 'Signature=0'), /Authorization header must be/],
    [replacing('host;', ''), /host is not signed/],
    [{ 'fsched-tenant': ['acme'] }, /fsched-tenant is not signed/],
    [{ 'x-amz-date': undefined }, /X-Amz-Date must be/],
    [{ 'x-amz-date': ['2025-01-31T12:00:00Z'] }, /X-Amz-Date must be/],
    [replacing('20250131', '20250130'), /scope must be 20250131\/REGION\/lambda\//],
  ] as const)
    assert.throws(() => parseSignature({ ...headers, ...change } as typeof headers, SIGNED_AT_MS), cause);
});
