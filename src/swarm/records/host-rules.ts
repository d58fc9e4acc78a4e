/** The members that belt's rules on existing servers were last updated for. The servers themselves have the rules. */
import * as v from 'valibot';

import { ClusterRecord } from './cluster-record.ts';

const HostRules = v.object({
  /** A digest of the nodes and settings. Null if no command has found or installed the rules. */
  digest: v.nullable(v.string()),
  /** The range of the servers that have missed the update. */
  behind: v.string(),
});

export const hostRulesRecord = new ClusterRecord('host-rules', HostRules, { empty: { digest: null, behind: '' } });
