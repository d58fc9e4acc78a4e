/**
 * Checks every request and reply of the DigitalOcean fake against DigitalOcean's published OpenAPI document
 * (in `BELT_CONTRACTS_DIR`).
 */
import { readFileSync } from 'node:fs';
import { Ajv, type ValidateFunction } from 'ajv';
import addFormatsModule from 'ajv-formats';

import type { Route } from './routes.ts';

const addFormats = addFormatsModule as unknown as (ajv: Ajv) => void;

interface Operation {
  readonly id: string;
  readonly method: string;
  /** Token scopes that the call requires. */
  readonly scopes: readonly string[];
  readonly pattern: RegExp;
  readonly literalParts: number;
  readonly request: ValidateFunction | null;
  readonly replies: Map<string, ValidateFunction | null>;
}

type Json = Record<string, unknown>;

/** The document, compiled on first use of each schema's operation. */
export class Contract {
  readonly #operations: Operation[] = [];

  constructor(file: string) {
    const document = JSON.parse(readFileSync(file, 'utf8')) as Json;
    const ajv = new Ajv({ strict: false, allErrors: true, unicodeRegExp: false });
    addFormats(ajv);
    ajv.addSchema(nullableToType(document) as Json, 'do');
    const compile = (schema: unknown, pointer: string): ValidateFunction | null =>
      schema === undefined ? null : ajv.compile({ $ref: `do#${pointer}` });
    for (const [path, item] of Object.entries(document['paths'] as Record<string, Json>)) {
      for (const [method, raw] of Object.entries(item)) {
        if (!['get', 'post', 'put', 'patch', 'delete'].includes(method)) continue;
        this.#operations.push(operation(document, path, method, raw as Json, compile));
      }
    }
    this.#operations.sort((a, b) => b.literalParts - a.literalParts);
  }

  /** The operation a call is, null where the document has none. */
  find(method: string, path: string): Operation | null {
    const clean = path.replace(/\/+$/, '');
    return this.#operations.find((o) => o.method === method.toLowerCase() && o.pattern.test(clean)) ?? null;
  }

  /**
   * Returns the published operation of a route. Throws when its ID or scopes differ from the fake's. Undefined
   * if the document was reduced to a version of belt that had no load balancers, volumes or list of tags.
   */
  operationOf(route: Route, method: string, path: string): Operation | undefined {
    const op = this.find(method, path);
    if (op === null && path.includes('load_balancer') && this.find('get', '/v2/load_balancers') === null)
      return undefined;
    if (path.startsWith('/v2/volumes') && this.find('get', '/v2/volumes') === null) return undefined;
    if (op === null && route.id === 'tags_list') return undefined;
    // A few operations also list the aliases for full access, which no call requires.
    const scopes = op?.scopes.filter((scope) => !scope.startsWith('api:'));
    if (op?.id !== route.id || scopes.join() !== route.scopes.join())
      throw new Error(`Route ${route.id} of the fake differs from the published ${method} ${path}`);
    return op;
  }

  /** What is wrong with the body of a request; null when nothing is. */
  requestProblem(op: Operation, body: unknown): string | null {
    if (op.request === null || body === undefined) return null;
    return op.request(body) ? null : describe(op.request);
  }

  /** What is wrong with a reply; null when nothing is. */
  replyProblem(op: Operation, status: number, body: unknown): string | null {
    const check = op.replies.has(String(status)) ? op.replies.get(String(status)) : op.replies.get('default');
    if (check === undefined) return `status ${status} is not a reply of ${op.id}`;
    if (check === null) return null;
    return check(body) ? null : describe(check);
  }
}

function operation(
  document: Json,
  path: string,
  method: string,
  raw: Json,
  compile: (schema: unknown, pointer: string) => ValidateFunction | null,
): Operation {
  const base = `/paths/${escape(path)}/${method}`;
  const at = (pointer: string): unknown => resolve(document, pointer);
  const body = `${base}/requestBody/content/application~1json/schema`;
  const replies = new Map<string, ValidateFunction | null>();
  for (const [status, reply] of Object.entries(raw['responses'] as Record<string, Json>)) {
    const place =
      typeof reply['$ref'] === 'string' ? (reply['$ref'] as string).slice(1) : `${base}/responses/${status}`;
    const pointer = `${place}/content/application~1json/schema`;
    replies.set(status, compile(at(pointer), pointer));
  }
  const parts = path.split('/');
  return {
    id: raw['operationId'] as string,
    method,
    scopes: (raw['security'] as { bearer_auth: string[] }[] | undefined)?.[0]?.bearer_auth ?? [],
    pattern: new RegExp(`^${parts.map((p) => (p.startsWith('{') ? '[^/]+' : p)).join('/')}$`),
    literalParts: parts.filter((p) => !p.startsWith('{')).length,
    request: compile(at(body), body),
    replies,
  };
}

function resolve(document: Json, pointer: string): unknown {
  let at: unknown = document;
  for (const part of pointer.split('/').slice(1)) {
    if (at === null || typeof at !== 'object') return undefined;
    at = (at as Json)[part.replaceAll('~1', '/').replaceAll('~0', '~')];
  }
  return at;
}

const escape = (part: string): string => part.replaceAll('~', '~0').replaceAll('/', '~1');

function describe(check: ValidateFunction): string {
  return (check.errors ?? [])
    .slice(0, 5)
    .map((e) => `${e.instancePath || '/'} ${e.message}`)
    .join('; ');
}

/** OpenAPI 3.0 says `nullable: true`; JSON Schema says so by type. Local references get the document's own id. */
function nullableToType(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(nullableToType);
  if (value === null || typeof value !== 'object') return value;
  const entries = Object.entries(value as Json).filter(([key]) => key !== 'discriminator' && key !== 'nullable');
  const out: Json = Object.fromEntries(entries.map(([key, v]) => [key, nullableToType(v)]));
  if ((value as Json)['nullable'] !== true) return out;
  if (typeof out['type'] === 'string') return { ...out, type: [out['type'], 'null'] };
  return { anyOf: [out, { type: 'null' }] };
}
