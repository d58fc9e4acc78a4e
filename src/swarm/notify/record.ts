/** The problems that the controller tracks. They are stored in the cluster, so that a failover repeats no notice. */
import * as v from 'valibot';

import { Tracked } from '../../planning/problems/notices.ts';
import { ClusterRecord } from '../records/cluster-record.ts';
import { OPEN_PROBLEMS_RECORD, OpenProblems } from '../../schemas/open-problems.ts';

const Notices = v.object({
  version: v.literal(1),
  isEnabled: v.boolean(),
  problems: v.array(Tracked),
});

export const noticesRecord = new ClusterRecord('notices', Notices, {
  empty: { version: 1, isEnabled: false, problems: [] },
});

/** An operator's request for a test notification, and the controller's answer. */
const Test = v.object({ version: v.literal(1), isRequested: v.boolean(), failure: v.nullable(v.string()) });

export const testRecord = new ClusterRecord('notice-test', Test, {
  empty: { version: 1, isRequested: false, failure: null },
});

export const openProblemsRecord = new ClusterRecord(OPEN_PROBLEMS_RECORD, OpenProblems, {
  empty: { version: 1, severities: {} },
});
