/** Declares the routes that the OpenAPI document describes. A route's schemas give the types of its handler. */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import type {
  FastifyContextConfig,
  FastifyInstance,
  HTTPMethods,
  RouteGenericInterface,
  RouteHandlerMethod,
  RouteOptions,
} from 'fastify';

type Handler<Params, Query, Body, Responses> = RouteHandlerMethod<
  Server,
  IncomingMessage,
  ServerResponse,
  RouteGenericInterface,
  unknown,
  { params: Params; querystring: Query; body: Body; response: Responses },
  TypeBoxTypeProvider
>;

interface Route<Params, Query, Body, Responses> {
  readonly operationId: string;
  /** Replaces the tag of the route's group. */
  readonly tags?: readonly string[];
  readonly summary: string;
  readonly description?: string;
  readonly config: Omit<FastifyContextConfig, 'subject'> & {
    /** The audit hook runs after validation, so it can rely on the schemas. */
    readonly subject?: (request: Parameters<Handler<Params, Query, Body, Responses>>[0]) => string;
  };
  readonly options?: Pick<RouteOptions, 'bodyLimit' | 'preValidation' | 'validatorCompiler'>;
  /** The media types of a body that is not JSON. */
  readonly consumes?: readonly string[];
  readonly params?: Params;
  readonly querystring?: Query;
  readonly body?: Body;
  readonly response: Responses;
  readonly handler: NoInfer<Handler<Params, Query, Body, Responses>>;
}

/** Returns the function that adds a route to `app`, under `tag` in the OpenAPI document. */
export function routeGroup(app: FastifyInstance, tag: string) {
  return <Params, Query, Body, Responses>(
    method: HTTPMethods,
    url: string,
    { config, options, handler, ...described }: Route<Params, Query, Body, Responses>,
  ): void => {
    const schema = { tags: [tag], ...described };
    app.route({ method, url, config, schema, handler, ...options } as RouteOptions);
  };
}
