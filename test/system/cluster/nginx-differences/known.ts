/** The cases in which fsched differs from nginx 1.22, with what a client sees through each. */
export const KNOWN: Readonly<Record<string, { readonly fsched: string; readonly nginx: string }>> = {
  'method TRACE': { fsched: '200 OK | TRACE /a/; Depth: 1; abc', nginx: '405 from the proxy' },
  'method VERSION-CONTROL': {
    fsched: '400 from the proxy',
    nginx: '200 OK | VERSION-CONTROL /a/; Depth: 1; abc',
  },
  'method BREW': { fsched: '400 from the proxy', nginx: '200 OK | BREW /a/; Depth: 1; abc' },
  'OPTIONS *': { fsched: '200 OK | OPTIONS *', nginx: '400 from the proxy' },
  'HTTP/1.2': { fsched: '400 from the proxy', nginx: '200 OK | GET /' },
  'a target above the root': { fsched: '200 OK | GET /../a', nginx: '400 from the proxy' },
  'a broken escape in the target': { fsched: '200 OK | GET /100%', nginx: '400 from the proxy' },
  'unescaped UTF-8 in the target': {
    fsched: '400 from the proxy',
    nginx: '200 OK | GET /caf\xc3\xa9?q=\xc3\xa9',
  },
  'a target of 12 kB': { fsched: '200 OK | GET /a*12000', nginx: '414 from the proxy' },
  'interleaved request headers': {
    fsched: '200 OK | GET /; X-A: 1; X-A: 3; X-B: 2',
    nginx: '200 OK | GET /; X-A: 1; X-B: 2; x-a: 3',
  },
  'an underscore in a request header': { fsched: '200 OK | GET /; X_A: 1', nginx: '200 OK | GET /' },
  'a control character in a request header': {
    fsched: '400 from the proxy',
    nginx: '200 OK | GET /; X-A: a\x01b',
  },
  'another expectation': { fsched: '417 from the proxy', nginx: '200 OK | POST /; abc' },
  'a bare line feed in the request': {
    fsched: '400 from the proxy',
    nginx: '200 OK | GET /; X-A: a; X-B: b',
  },
  'a request header that Connection names': { fsched: '200 OK | GET /', nginx: '200 OK | GET /; X-A: 1' },
  'Proxy-Authorization': {
    fsched: '200 OK | GET /',
    nginx: '200 OK | GET /; Proxy-Authorization: Basic YTpi',
  },
  'a request head of 21 kB': {
    fsched: '431 from the proxy',
    nginx: '200 OK | GET /; X-Fill: a*7000; X-Fill: a*7000; X-Fill: a*7000',
  },
  'a request head of 70 kB': { fsched: '431 from the proxy', nginx: '400 from the proxy' },
  'a half-close inside the body': { fsched: '400 from the proxy', nginx: 'no response' },
  'a reason phrase of its own': { fsched: '200 OK | abc', nginx: '200 Fine | abc' },
  'a status above 599': { fsched: '799 unknown | abc', nginx: '799 Odd | abc' },
  '100 without Expect': { fsched: '200 OK | abc', nginx: '100 Continue > 200 OK | abc' },
  '101 without a handshake': { fsched: '502 from the proxy', nginx: '101 Switching Protocols > no response' },
  '204 with a length': { fsched: '204 No Content', nginx: '204 No Content | content-length: 0' },
  '205 with a body': { fsched: '205 Reset Content', nginx: '205 Reset Content | abc' },
  '304 with a length': { fsched: '304 Not Modified', nginx: '304 Not Modified | content-length: 3' },
  'response trailers': { fsched: '200 OK | abc', nginx: '200 OK | trailer: X-Sum | abc' },
  'a cookie for a parent domain': {
    fsched: '200 OK | set-cookie: a=1 | abc',
    nginx: '200 OK | set-cookie: a=1; Domain=localhost | abc',
  },
  'response headers for other hosts': {
    fsched: '200 OK | abc',
    nginx: '200 OK | alt-svc: clear | clear-site-data: "*" | abc',
  },
  'a response header that Connection names': { fsched: '200 OK | abc', nginx: '200 OK | x-a: 1 | abc' },
  'a control character in a response header': {
    fsched: '502 from the proxy',
    nginx: '200 OK | x-a: a\x01b | abc',
  },
  'a response head of 15 kB': {
    fsched: '200 OK | x-fill: a*5000 | x-fill: a*5000 | x-fill: a*5000 | abc',
    nginx: '502 from the proxy',
  },
  'a response that is not HTTP': { fsched: '502 from the proxy', nginx: 'not HTTP' },
  'a response with two equal lengths': { fsched: '502 from the proxy', nginx: '200 OK | abc' },
  'a response with two different lengths': { fsched: '502 from the proxy', nginx: '200 OK | abc' },
  'a response with a length and chunks': { fsched: '502 from the proxy', nginx: '200 OK | abc' },
  'a response with another transfer coding': { fsched: '502 from the proxy', nginx: '200 OK | abc' },
};
