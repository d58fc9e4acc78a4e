/** The call about what else runs on a server: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import { Claim, CLAIMS_MAX, Conflict } from '../../planning/servers/conflicts.ts';
import { ProjectSummary } from '../../planning/servers/engine.ts';
import type { CallSpec } from './call-spec.ts';

/** The record of an unfinished move from Compose. A deploy token reads it, so that it never continues one. */
export const TAKEOVER_RECORD = 'takeover';

export const CONFLICT_CALLS = {
  /** `project` names a Compose project to look for. `paths` are the claimed host paths that exist. */
  'node.conflicts': {
    plane: 'node',
    roles: ['operator', 'deployer'],
    write: false,
    params: v.object({
      claims: v.pipe(v.array(Claim), v.maxLength(CLAIMS_MAX)),
      project: v.optional(v.pipe(v.string(), v.maxLength(256))),
    }),
    result: v.object({
      conflicts: v.pipe(v.array(Conflict), v.maxLength(CLAIMS_MAX)),
      paths: v.pipe(v.array(v.string()), v.maxLength(CLAIMS_MAX)),
      project: v.nullable(ProjectSummary),
    }),
    does: 'list what else uses these ports, volumes and networks',
  },
} as const satisfies Record<string, CallSpec>;
