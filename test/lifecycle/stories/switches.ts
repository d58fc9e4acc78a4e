/** Switches of data that the enumeration does not reach: absent witnesses, branches, and data from belt 0.5. */
import * as story from './steps.ts';

const { ALWAYS, CREATE, DEPLOY, HEALTHY, POWER_ON, REPAIR, RESTORE, WORKERS, WRITE } = story;
const { breaks, edit, lose, ok, powerOff, quiet, refused, run, setUp, start, wait } = story;

const RECOVER = `${RESTORE} --create --timeout 30s`;
const RESTORE_FIRST = 'backup restore @oldest --volume shop_data --overwrite';
const LATEST = 'backup restore --volume shop_data --overwrite';
const ARCHIVE = 'old archives shop_data --to @bucket';
const GO_BACK = 'disk use @formerDisk node1';
const DROP_STAMPS = { do: 'drop-stamps' };
const DENY_WRITES = breaks('bucket put', 'Access denied', ALWAYS);
const NOT_RECORDED = 'Failed to record the current data';
const rows = (count) => [wait(10), { do: 'expect-rows', count }].map((step) => ({ ...step, isSetup: true }));
const migration = (schema) => edit('db', { migration: { schema, seconds: 1 } });

/** The backups have 1 and 3 rows. */
const TWO_BACKUPS = setUp(CREATE, WRITE, WRITE, CREATE);
const ON_DISK = setUp(edit('db', { disk: 10 }), DEPLOY, WRITE);
const SECOND_DISK = setUp(ON_DISK, TWO_BACKUPS, RESTORE_FIRST);
const FAILED_OVER = setUp(start('db'), TWO_BACKUPS, powerOff('node1'), `${RESTORE_FIRST} --node node2`, WRITE);
const MOVED_AND_OFF = setUp(start('db'), CREATE, 'volume move shop_data node2', WRITE, WRITE, powerOff('node2'));
const killedAt = (change, belt) => ({ ...run(belt, 'killed'), during: { change, step: { do: 'kill' } } });

export const SWITCH_STORIES = {
  'the stamp on a disk decides if the destination has missed a switch': [
    SECOND_DISK,
    DENY_WRITES,
    ok(GO_BACK, NOT_RECORDED),
    REPAIR,
    WRITE,
    lose(),
    ok(RECOVER, 'which was last in use'),
    rows(4),
  ],
  'the stamp on a node decides if the destination has missed a move': [
    start('wiki'),
    setUp(CREATE),
    DENY_WRITES,
    ok('volume move shop_pages node2', NOT_RECORDED),
    REPAIR,
    WRITE,
    lose({ survivors: ['node2'] }),
    ok(RECOVER, 'shop_pages on node2: kept', 'shop_uploads on node2: kept'),
    rows(2),
  ],
  'an archive from before a move counts after the managers were restored': [
    start('db'),
    setUp(CREATE, WRITE, ARCHIVE, 'volume move shop_data node2', WRITE),
    lose({ survivors: ['node1', 'node2'], keepsFolder: true }),
    setUp(POWER_ON, RECOVER),
    ok(LATEST),
    rows(2),
  ],
  'a restore names the newer copy that a move has left behind': [
    start('db'),
    setUp(CREATE, WRITE, 'volume move shop_data node2', WRITE, powerOff('node2')),
    ok('backup restore --volume shop_data --node node3', 'shop_data.moved on node1 .* newer than this backup'),
    rows(1),
    refused('backup restore --from-machine node1 --volume shop_data.moved', 2, '--as'),
    refused('backup restore --from-machine node1 --volume missing --as copy', 1, 'no data'),
    ok('backup restore --from-machine node1 --volume shop_data.moved --as shop_data --overwrite'),
    rows(2),
  ],
  'a cluster restore waits for a moved copy whose node is off': [
    MOVED_AND_OFF,
    lose({ survivors: ['node2'] }),
    run(RECOVER, 3, 'shop_data on node2 was not restored'),
    rows(undefined),
    POWER_ON,
    ok(RECOVER, 'shop_data on node2: kept'),
    rows(3),
  ],
  'with --allow-data-loss, a moved copy whose node is off gives way to the backup': [
    MOVED_AND_OFF,
    lose({ survivors: ['node2'] }),
    setUp(run(RECOVER, 3)),
    ok(`${RECOVER} --allow-data-loss`),
    rows(1),
  ],
  'choosing one of two volumes names the label of the other': [
    start('wiki'),
    setUp(CREATE, WRITE, powerOff('node1')),
    setUp(...['pages', 'uploads'].map((name) => `backup restore --volume shop_${name} --node node2`), POWER_ON),
    ok('swarm label node1 belt.volume.shop_pages=true', 'belt swarm label node1 belt.volume.shop_uploads=true'),
    ok('swarm label node1 belt.volume.shop_uploads=true', '!stays stopped'),
    rows(2),
  ],
  'the copy of a bind mount is chosen by its path': [
    start('files'),
    setUp(CREATE, WRITE, powerOff('node1'), 'backup restore --volume /srv/files --node node2', POWER_ON),
    ok('swarm label node1 belt.volume./srv/file=true', 'matches no existing data'),
    ok('swarm label node1 belt.volume./srv/files=true', '!matches no'),
    rows(2),
  ],
  'after an abandoned restore, the advice keeps the surviving copy': [
    FAILED_OVER,
    lose({ survivors: ['node1', 'node2'] }),
    setUp(killedAt(30, RECOVER), wait(130), 'backup restore --abandon'),
    ok('swarm status', 'Run: belt swarm label node2 belt.volume.shop_data=true'),
    ok('swarm label node2 belt.volume.shop_data=true'),
    ok('swarm status', '!has not finished'),
    rows(2),
  ],
  'after an abandoned restore, the folder knows the destination': [
    start('db'),
    setUp(CREATE, lose(), killedAt(19, RECOVER), wait(130), 'backup restore --abandon', 'apply'),
    ok('backup restore --volume shop_data'),
    rows(1),
  ],
  'a cluster restore warns if the volumes of a service come from different backups': [
    start('wiki'),
    setUp(CREATE, WRITE, 'old archives shop_pages --to @bucket'),
    lose({ keepsFolder: true }),
    ok('backup restore latest --create', 'shop_wiki on node1 gets data from different backups'),
  ],
  'a migration that a reboot has interrupted runs again': [
    setUp(ON_DISK, migration(2), DEPLOY, edit('db', { migration: { schema: 3, seconds: 60 } })),
    setUp({ ...run(DEPLOY, 'killed'), killedAfter: 15 }, powerOff('node1'), POWER_ON, wait(100)),
    ok(DEPLOY, 'its last run was interrupted'),
  ],
  "the advice for a removed stack's lost data follows the constraints of the file": [
    setUp(edit('db'), edit('files'), DEPLOY, WRITE, CREATE, 'stack rm shop', powerOff('@files')),
    edit('files', { role: 'manager' }),
    run(DEPLOY, 5, 'belt backup restore --volume /srv/files --node mg0'),
  ],
  "after a cluster restore, latest finds a colleague's archive": [
    start('db'),
    setUp(story.byBob(ok(ARCHIVE)), powerOff('node1'), run(CREATE, 3), lose(), run(RECOVER, 3)),
    ok('backup restore --volume shop_data'),
    rows(1),
  ],
  'a cluster restore takes an archive from after a move': [
    start('db'),
    setUp(CREATE, 'volume move shop_data node2', wait(10), WRITE, ARCHIVE),
    lose({ keepsFolder: true }),
    ok('backup restore latest --create --timeout 30s'),
    rows(2),
  ],
  'a replaced copy without a backup does not fail a cluster restore': [
    start('db'),
    setUp(TWO_BACKUPS, RESTORE_FIRST, wait(10), powerOff('node1'), `${LATEST} --node node2`, WRITE, run(CREATE, 3)),
    lose(),
    ok(RECOVER, 'is partial'),
    rows(2),
  ],
  'an empty start on the node of a renamed copy does not return to that copy': [
    FAILED_OVER,
    setUp('volume move shop_data node3'),
    lose({ survivors: ['node1', 'node2', 'node3'], keepsFolder: true }),
    setUp(POWER_ON, RECOVER, powerOff('node3')),
    ok(`${DEPLOY} --allow-data-loss`, 'pinned to node1'),
    lose(),
    ok(RECOVER),
    rows(1),
  ],
  'a second restore keeps the data that started on a node which was empty in the first': [
    FAILED_OVER,
    lose({ survivors: ['node1', 'node2'], keepsFolder: true }),
    setUp(POWER_ON, RECOVER, 'stack rm shop', wait(10), 'volume rm shop_data --node node2 --allow-data-loss'),
    ok(`${DEPLOY} --allow-data-loss`, 'pinned to node1'),
    setUp(WRITE, WRITE),
    lose({ survivors: ['node1', 'node2'], keepsFolder: true }),
    ok(RECOVER, 'shop_data on node1: kept'),
    rows(2),
  ],
  'a copy that a cluster restore leaves unused stays superseded without its service': [
    FAILED_OVER,
    setUp(POWER_ON, 'swarm label node1 belt.volume.shop_data=true'),
    lose({ survivors: ['node1', 'node2'], keepsFolder: true }),
    setUp(POWER_ON, RECOVER, 'stack rm shop'),
    ok(DEPLOY),
    rows(3),
  ],
  'two branches keep the service stopped until the operator chooses': [
    start('db'),
    setUp(CREATE, DENY_WRITES, 'volume move shop_data node2', REPAIR, WRITE, WRITE, powerOff('node2')),
    lose({ survivors: ['node2'] }),
    setUp(RECOVER, WRITE, run(CREATE, 3)),
    lose({ survivors: ['node1', 'node2'] }),
    POWER_ON,
    run(RECOVER, 3, 'cannot tell which copy is current', 'swarm label node1', 'swarm label node2'),
    rows(undefined),
    ok('swarm label node2 belt.volume.shop_data=true'),
    rows(3),
  ],
  'a replaced bind mount is set aside before Docker can use it': [
    start('files'),
    TWO_BACKUPS,
    setUp(powerOff('node1'), 'backup restore @oldest --volume /srv/files --overwrite --node node2'),
    lose({ survivors: ['node1'] }),
    POWER_ON,
    ok(RECOVER, 'kept as /srv/files.replaced-'),
    rows(1),
  ],
  'latest reports that it continues an interrupted restore of an older backup': [
    start('db'),
    TWO_BACKUPS,
    setUp(story.killed(RESTORE_FIRST), powerOff('node1'), wait(100)),
    ok('backup restore --volume shop_data --node node2', 'continues the interrupted restore', 'Newer backups exist'),
    rows(1),
  ],
  'after a restore from another volume, a cluster restore warns before it returns to the replaced data': [
    start('db'),
    setUp(CREATE, 'backup restore --volume shop_data --as copy', WRITE, CREATE),
    setUp('backup restore --volume copy --as shop_data --overwrite'),
    lose(),
    run(RECOVER, 3, 'last restored from other data', '!with the ID'),
    ok(`backup restore @newest ${story.FROM} --create`, 'before an operator replaced that data'),
  ],
  'a node that has lost a disk in a failover has no shrunken volume': [
    setUp(ON_DISK, CREATE, powerOff('node1'), 'volume move shop_data node2', POWER_ON),
    ok(CREATE, '!shrank'),
  ],
  'a replaced copy without a backup is left to the operator': [
    FAILED_OVER,
    setUp('backup rm @oldest --allow-data-loss'),
    lose({ survivors: ['node1'] }),
    POWER_ON,
    run(RECOVER, 3, 'swarm label node1'),
  ],
  'two disks without stamps are left to the operator': [
    SECOND_DISK,
    setUp(DROP_STAMPS, WRITE),
    lose(),
    run(RECOVER, 3, 'cannot tell which disk was in use last', 'disk use [^]*disk use'),
    rows(undefined),
    ok('disk use @formerDisk node1 --volume shop_data'),
    rows(3),
  ],
  'with --allow-data-loss, two disks without stamps give way to the backup': [
    SECOND_DISK,
    setUp(DROP_STAMPS),
    lose(),
    ok(`${RECOVER} --allow-data-loss`, 'gets its backup because of --allow-data-loss'),
    rows(1),
  ],
  'a disk that was used after the last known switch is a candidate': [
    SECOND_DISK,
    setUp(CREATE, wait(120), DENY_WRITES, GO_BACK, REPAIR, WRITE, DROP_STAMPS),
    lose(),
    run(RECOVER, 3, 'cannot tell which disk was in use last'),
    rows(undefined),
  ],
  'a return to a disk without a stamp requires the ID of a backup': [
    SECOND_DISK,
    setUp(DROP_STAMPS, GO_BACK),
    run(LATEST, 1, 'has no backup here since'),
    ok(CREATE),
    ok(LATEST),
    rows(3),
  ],
  'the first backup stamps existing data without a restart': [
    setUp(ON_DISK, TWO_BACKUPS, DROP_STAMPS),
    quiet(CREATE),
    setUp(RESTORE_FIRST, GO_BACK),
    ok(LATEST),
    rows(3),
  ],
  'a former disk is read beside the live data, and can return': [
    SECOND_DISK,
    refused('disk use @disk node2 --as old', 5, 'current data of volume shop_data'),
    refused('disk use @formerDisk node2 --as shop_data', 5, 'already exists'),
    ok('disk use @formerDisk node2 --as old'),
    rows(1),
    ok('disk use old node2 --as old'),
    setUp(CREATE, WRITE),
    lose(),
    ok(RECOVER),
    rows(2),
    ok('disk use old node1 --volume shop_data'),
    rows(3),
    quiet(CREATE),
  ],
  'an unreachable destination only causes a warning in a failover': [
    setUp(ON_DISK, CREATE),
    powerOff('node1'),
    { do: 'assume', set: { storeFault: 'down' } },
    ok('volume move shop_data node2', NOT_RECORDED),
    rows(1),
  ],
  'data that is ahead of its release causes a warning': [
    setUp(ON_DISK, CREATE, migration(2), DEPLOY, WRITE, CREATE),
    ok(RESTORE_FIRST, 'ran migrations after'),
    ok('stack rollback shop 1 --healthy-for 2s'),
    ok(`${GO_BACK} --dry-run`, 'has migrations that stack shop was rolled back from', 'stack rollback shop 2'),
    ok('backup restore @newest --volume shop_data --overwrite', 'has migrations that stack shop was rolled back from'),
    lose(),
    ok(
      'backup restore @oldest --from @bucket --identity @key --create',
      'includes a migration from after the restored release',
    ),
  ],
  'per-node data stays per node while only its migration exists': [
    setUp(edit('db'), edit('logs', { migration: { schema: 2, seconds: 1 } }), DEPLOY, WRITE, 'stack rm shop', wait(20)),
    ok(DEPLOY, '!Several nodes'),
    ok('volume ls', '!undecided|superseded'),
    HEALTHY,
  ],
  'a restore keeps the data of the surviving workers after a failover': [
    FAILED_OVER,
    lose({ survivors: WORKERS }),
    POWER_ON,
    ok(RECOVER, 'shop_data on node2: kept', 'kept as shop_data.superseded'),
    rows(2),
  ],
};
