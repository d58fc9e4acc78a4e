/** The records of deploy tokens: their grants, and their requests to the controller. */
import * as v from 'valibot';

import { PagedRecord } from './paged-record.ts';
import { TokenRollout, ROLLOUT_RECORD } from '../../swarm-agent/protocol/token-rollout.ts';
import { ClusterRecord } from './cluster-record.ts';

/** Only for display. Agents go by the grant in the certificate. */
export const grantsRecord = new PagedRecord(
  'deploy-tokens',
  v.object({ serial: v.string(), grant: v.string(), notAfter: v.number() }),
  ({ serial }) => serial,
);

export const rolloutRecord = new ClusterRecord<TokenRollout | null>(ROLLOUT_RECORD, v.nullable(TokenRollout), {
  empty: null,
});
