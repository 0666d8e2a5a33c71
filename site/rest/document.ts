/** The parts of the daemon's OpenAPI document that the site uses. */
import type { Parameter, Schema } from '../../test/support/openapi-types.ts';
import { startRest } from '../../test/unit/node/api/rest/harness.ts';

export type { Parameter, Schema };

export interface Media {
  readonly schema: Schema;
  readonly example?: unknown;
  readonly examples?: Readonly<Record<string, { readonly value: unknown }>>;
}
export interface Answer {
  readonly description: string;
  readonly content: Readonly<Record<string, Media>>;
}
export interface Operation {
  readonly operationId: string;
  readonly summary: string;
  readonly description?: string;
  readonly tags: readonly [string];
  /** The token scope that the endpoint requires. Absent if the endpoint needs no token. */
  readonly 'x-scope'?: string;
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: { readonly content: Readonly<Record<string, Media>> };
  readonly responses: Readonly<Record<string, Answer>>;
}
export interface OpenApiDocument {
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
  readonly tags: readonly { readonly name: string; readonly description: string }[];
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

/** Fetches the OpenAPI document from a temporary REST server without a daemon. */
export async function readOpenApi(): Promise<OpenApiDocument> {
  await using rest = await startRest();
  const { json } = await rest.call('GET', '/openapi.json');
  return json as unknown as OpenApiDocument;
}
