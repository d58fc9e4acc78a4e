/** Stories about keys that were replaced. */
import { CREATE, LAST_ONLY, lose, ok, POWER_ON, powerOff, RESTORE, run, setUp, start, WRITE, wait } from './steps.ts';

const SCHEDULE = `backup schedule --every 1h --to @bucket --timeout 1s ${LAST_ONLY}`;
const BACK_UP = [WRITE, wait(3_600), { ...ok('keep --once'), isBackupDue: true }];
const ONE_BACKUP = '!complete[^]*complete';

/** The simulated engines have no CA, which these commands also read. */
const anyExit = (belt, ...prints) => ({ belt, prints });

export const KEY_STORIES = {
  "the schedule prunes a former key's backups after a complete one with the new key": [
    start('db'),
    setUp(SCHEDULE, BACK_UP, `${SCHEDULE} --new-key`),
    ok(`backup prune ${LAST_ONLY}`, 'Removed 0 backups'),
    setUp(BACK_UP),
    ok('backup ls', 'complete', ONE_BACKUP),
    ok('backup verify'),
  ],
  'pruning keeps the last backup from before a lock-out': [
    start('db'),
    setUp(CREATE, WRITE, CREATE, anyExit('access lock-out', 'replace the backup key'), WRITE, 'backup create'),
    ok(`backup prune ${LAST_ONLY}`, 'kept 2'),
  ],
  'the collector waits for the replacement of a retired key, and loses no line': [
    setUp({ do: 'store-logs' }),
    start('db'),
    setUp(wait(70), powerOff('node3'), run('access lock-out --timeout 30s', 3, 'key of the stored logs')),
    setUp({ do: 'expect-no-new-logs', service: 'db', exit: 0 }, POWER_ON),
    setUp(anyExit('access finish', 'Older logs stay readable')),
    setUp({ do: 'expect-no-new-logs', service: 'db', exit: 3 }, { do: 'search-logs', service: 'db' }),
  ],
  'a restore orders machines with a retired SSH key, and then replaces it': [
    start('db'),
    setUp(CREATE, 'ssh-key rotate'),
    lose(),
    ok(`${RESTORE} --create`, "replace the cluster's SSH key"),
    setUp(anyExit('access', 'root on mg0,node', '!withdrawn')),
  ],
};
