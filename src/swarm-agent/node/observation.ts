/** Runs the steps of `node.observe`. */
import { chunk } from 'es-toolkit/array';

import { PLACEHOLDER, type Read, type ReadStep, RELAY_LIMITS } from '../protocol/relay-calls.ts';

export interface ReadResponse {
  readonly read: Read;
  /** JSON. */
  readonly body: Buffer;
}

const CONCURRENCY = 8;
/** IDs and names. Other text could change the meaning of a path. */
const SAFE_VALUE = /^[\w-]{1,64}$/;

/** The values at `field`. Lists are flattened, text on the way is parsed as JSON, and a count N yields 0 to N - 1. */
function valuesAt(value: unknown, field: readonly string[]): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => valuesAt(item, field));

  const [key, ...rest] = field;
  if (key !== undefined) {
    const holder: unknown = typeof value === 'string' ? JSON.parse(value) : value;
    if (Array.isArray(holder)) return valuesAt(holder, field);
    const hasKey = typeof holder === 'object' && holder !== null && Object.hasOwn(holder, key);
    return hasKey ? valuesAt(Reflect.get(holder, key), rest) : [];
  }

  if (typeof value === 'number') return Array.from({ length: Math.min(value, RELAY_LIMITS.reads) }, (_, at) => `${at}`);
  return typeof value === 'string' && SAFE_VALUE.test(value) ? [value] : [];
}

function withValue(read: Read, value: string): Read {
  const fill = (text: string): string => text.replace(PLACEHOLDER, () => value);
  if ('path' in read) return { path: fill(read.path) };
  return read.params.name === undefined ? read : { ...read, params: { name: fill(read.params.name) } };
}

function readsOf({ read, each }: ReadStep, earlier: readonly (readonly ReadResponse[])[]): Read[] {
  if (each === undefined) return [read];

  const values = (earlier[each.step] ?? []).flatMap(({ body }) => valuesAt(body.toString(), each.field));
  if (each.join === undefined) return values.map((value) => withValue(read, value));
  return values.length === 0 ? [] : [withValue(read, values.toSorted().join(each.join))];
}

/**
 * Returns the responses before the first read that fails or exceeds a limit. The caller repeats that read itself, and
 * so gets the usual error. `send` reports the bytes that it receives to `take`, which throws at the limit.
 */
export async function runSteps(
  steps: readonly ReadStep[],
  limits: { readonly reads: number; readonly observationBytes: number },
  send: (read: Read, take: (bytes: number) => void) => Promise<Buffer>,
): Promise<ReadResponse[]> {
  const byStep: ReadResponse[][] = [];
  const left = { reads: limits.reads, bytes: limits.observationBytes };
  const take = (bytes: number): void => {
    left.bytes -= bytes;
    if (left.bytes < 0) throw new Error('the observation is too large');
  };

  try {
    for (const step of steps) {
      const reads = readsOf(step, byStep);
      left.reads -= reads.length;
      if (left.reads < 0) break;

      const responses: ReadResponse[] = [];
      for (const batch of chunk(reads, CONCURRENCY)) {
        responses.push(...(await Promise.all(batch.map(async (read) => ({ read, body: await send(read, take) })))));
      }
      byStep.push(responses);
    }
  } catch {
    return byStep.flat();
  }
  return byStep.flat();
}
