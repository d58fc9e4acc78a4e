/** The calls about Docker's swarm as a whole: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import type { CallSpec } from './call-spec.ts';

export const ENGINE_CALLS = {
  /** `locks` is whether autolock is enabled. The keys themselves are never returned. */
  'engine.keep-keys': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ keep: v.boolean() }),
    result: v.object({ changed: v.boolean(), locks: v.boolean() }),
    does: "store or delete Docker's autolock keys",
  },
} as const satisfies Record<string, CallSpec>;
