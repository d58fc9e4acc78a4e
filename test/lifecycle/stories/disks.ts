/** Volumes on cloud disks. `disk-steps.ts` has the stories that also run with concurrent writes. */
import * as story from './steps.ts';

const { CREATE, DEPLOY, HEALTHY, POWER_ON, RESTORE, WORKERS, WRITE } = story;
const { assume, breaks, declare, edit, killed, lose, ok, powerOff, refused, run, setUp, start, wait } = story;
const ON_DISK = setUp(edit('db', { disk: 10 }), DEPLOY, WRITE);
const fault = (name) => ({ do: 'disk-fault', fault: name });
const OVERWRITE = 'backup restore --volume shop_data --overwrite';

export const MORE_DISK_STORIES = {
  'a volume moves onto a disk, which grows': [
    start('db'),
    edit('db', { disk: 99_999 }),
    refused(DEPLOY, 5),
    edit('db', { disk: 10 }),
    assume({ differences: 2 }),
    run(DEPLOY, 1, 'differs'),
    ok(DEPLOY),
    ok('volume ls --all --json'),
    edit('db', { disk: 20 }),
    ok(DEPLOY),
    refused('volume rm shop_data --node node1 --force', 5),
    refused('swarm label node2 belt.volume.shop_data=true', 5, 'not attached'),
    ok('disk ls'),
    HEALTHY,
  ],
  'a disk is copied to another zone, and its move is undone after a failure': [
    ON_DISK,
    setUp(declare({ zones: 'a, b', workers: 4 }), 'apply'),
    ok('volume move shop_data node4', 'another zone'),
    powerOff('node4'),
    refused('volume move shop_data node1', 5),
    run(DEPLOY, 5),
    POWER_ON,
    ok('volume move shop_data node1'),
    breaks('node2 shell define_disk', 'mount: wrong fs type'),
    run('volume move shop_data node2', 1),
    HEALTHY,
  ],
  'a cluster restore prefers the surviving disk': [
    ON_DISK,
    setUp(CREATE, WRITE),
    lose(),
    ok(`${RESTORE} --create --dry-run`, 'surviving disk'),
    killed(`${RESTORE} --create`),
    wait(130),
    refused(`backup restore latest --from @bucket --volume shop_data --node mg0`, 5),
    ok(`${RESTORE} --create`, 'uses its surviving disk'),
    ok(`${RESTORE} --create`),
    HEALTHY,
  ],
  'a cluster restore uses the newest of several disks': [
    ON_DISK,
    setUp(CREATE, WRITE, OVERWRITE, WRITE),
    lose({ survivors: WORKERS, keepsFolder: true }),
    ok('backup restore latest --create', 'newest complete disk'),
    ok('disk ls'),
    HEALTHY,
  ],
  'a cluster restore finds a disk that is newer than its backup': [
    start('db'),
    setUp(CREATE, edit('db', { disk: 10 }), DEPLOY, WRITE),
    lose(),
    ok(`${RESTORE} --create`, 'surviving disk'),
    HEALTHY,
  ],
  'a cluster restore fills a new disk if none has survived': [
    ON_DISK,
    setUp(CREATE),
    lose(),
    { do: 'lose-disks' },
    ok(`${RESTORE} --create`, 'shop_data on node1: restored'),
    HEALTHY,
  ],
  'a cluster restore waits if it cannot list the disks': [
    ON_DISK,
    setUp(CREATE, WRITE),
    lose(),
    fault('no-answer'),
    run(`${RESTORE} --create --timeout 30s`, 3, 'Cannot find out whether its disk has survived'),
    fault(null),
    ok(`${RESTORE} --create`, 'surviving disk'),
    HEALTHY,
  ],
};
