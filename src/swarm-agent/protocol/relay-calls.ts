/** The calls by which a manager's agent makes requests for its caller: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import { Count } from '../../schemas/shapes.ts';
import type { CallSpec } from './call-spec.ts';

export const RELAY_LIMITS = {
  steps: 16,
  /** The reads of one observation, and the bytes of their responses. */
  reads: 300,
  observationBytes: 32 * 1024 * 1024,
  token: { reads: 16, observationBytes: 4 * 1024 * 1024 },
  /** The shortest interval of a repeated observation, ms. */
  everyMs: 200,
} as const;

/** Stands for a value of an earlier step. URL encoding does not change it. */
export const PLACEHOLDER = '__VALUE__';

const Path = v.pipe(v.string(), v.maxLength(65_536), v.regex(/^\/[!-~]*$/));
const Word = v.pipe(v.string(), v.maxLength(64));

/** A GET request to Docker's API, or a call that changes nothing. */
const Read = v.union([
  v.object({ path: Path }),
  v.object({ call: v.picklist(['notes.read', 'cluster.nodes']), params: v.object({ name: v.optional(Word) }) }),
]);
export type Read = v.InferOutput<typeof Read>;

const Step = v.object({
  read: Read,
  /**
   * Repeats the read for each value at `field` in the response of an earlier step. With `join`, there is one read for
   * all values, in sorted order.
   */
  each: v.optional(v.object({ step: Count, field: v.pipe(v.array(Word), v.maxLength(4)), join: v.optional(Word) })),
});
export type ReadStep = v.InferOutput<typeof Step>;

/** Follows the responses of one observation, in their order. Null if they equal the previous ones. */
export const ObservationEvent = v.object({
  reads: v.nullable(v.pipe(v.array(v.object({ read: Read, bytes: Count })), v.maxLength(RELAY_LIMITS.reads))),
});
export type ObservationEvent = v.InferOutput<typeof ObservationEvent>;

export const RELAY_CALLS = {
  /**
   * One HTTP request, authorized as on a connection of its own. The response's body precedes the result, in chunks.
   * `status` is null if the request was not sent, and the caller must connect to the port.
   */
  'node.request': {
    plane: 'node',
    roles: ['operator', 'reader', 'deployer'],
    write: false,
    params: v.object({
      to: v.picklist(['engine', 'images']),
      method: v.picklist(['GET', 'HEAD', 'PUT', 'POST', 'DELETE']),
      path: Path,
      headers: v.optional(
        v.record(v.picklist(['x-registry-auth', 'x-blob-size']), v.pipe(v.string(), v.regex(/^[ -~]*$/))),
        {},
      ),
      body: v.optional(v.pipe(v.string(), v.base64())),
    }),
    result: v.object({ status: v.nullable(Count) }),
    does: "send a request to a manager's Docker Engine or image store",
  },
  /**
   * Runs the steps in order. Each read is authorized like one that the caller sends itself. An observation ends before
   * the first read that fails. With `everyMs`, it is repeated until the call times out or is cancelled.
   */
  'node.observe': {
    plane: 'node',
    roles: ['operator', 'reader', 'deployer'],
    write: false,
    params: v.object({
      steps: v.pipe(v.array(Step), v.maxLength(RELAY_LIMITS.steps)),
      everyMs: v.optional(v.pipe(Count, v.minValue(RELAY_LIMITS.everyMs), v.maxValue(60_000))),
    }),
    result: v.object({}),
    does: 'run reads that depend on each other, once or repeatedly',
  },
} as const satisfies Record<string, CallSpec>;

/** Identifies a read, so that the caller finds its response. */
export const readKey = (read: Read): string =>
  'path' in read ? read.path : `${read.call} ${JSON.stringify(read.params)}`;
