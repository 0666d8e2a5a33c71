/**
 * A raw byte stream between members that carries HTTP, for REST requests that another node must serve. This layer does
 * not parse the HTTP. As in TCP, each direction closes independently.
 */
export const HTTP_PROTOCOL = '/fsched/http/1.0.0';
