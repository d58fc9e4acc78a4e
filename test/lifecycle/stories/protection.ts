/** `belt recover` with machines that hang, and what its exit code 0 promises. db has two rows on node1, and its backup has one. */
import * as story from './steps.ts';

const { CREATE, WRITE, assume, ok, run, setUp, start, wait } = story;

const BACKED_UP = [...start('db'), ...setUp(CREATE, WRITE, wait(15))];
const SCHEDULED = [
  ...start('db'),
  ...setUp('backup schedule --every 1h --to @bucket --timeout 1s', 'keep --once', WRITE, wait(15)),
];
const RECOVER = 'recover --allow-data-loss';
const FROM_BACKUP = 'from backup \\d{8}-\\d{6}';
const LOST_WRITES = 'Writes to volume shop_data between \\S+ and \\S+';

const rows = (count) => setUp(wait(10), { do: 'expect-rows', count });
const hang = (node, fault) => [{ do: 'hang', node, fault }, wait(40)];
const destroy = (...nodes) => [...nodes.map((node) => ({ do: 'destroy', node })), wait(40)];
/** The destination says that a restore has replaced db's data, and the cluster knows nothing of it. */
const BRANCHED = [
  ...start('db'),
  ...setUp(CREATE, { do: 'remember-history' }, 'backup restore --volume shop_data --overwrite'),
  ...setUp({ do: 'revert-history' }, wait(15), WRITE),
];

export const PROTECTION_STORIES = {
  'a backup that is born undone is critical, until recover replaces it': [
    BRANCHED,
    ok(CREATE, 'would skip volume shop_data'),
    run('doctor --fail-on critical', 1, 'would skip volume shop_data', 'belt recover'),
    ok('recover', 'would skip data'),
    ok('doctor --fail-on warning'),
    setUp(destroy('mg0', 'mg1', 'mg2', ...story.WORKERS), RECOVER),
    rows(2),
  ],
  "recover restores the lost copy's own backup, and not the other side's history": [
    BRANCHED,
    setUp(CREATE, destroy('node1')),
    ok(RECOVER, FROM_BACKUP),
    rows(2),
    ok('doctor --fail-on critical'),
  ],
  'recover restarts a machine that hangs, as status and doctor advise': [
    BACKED_UP,
    hang('node1'),
    ok('swarm status', 'belt recover', '!belt backup restore'),
    run('doctor', 1, 'belt recover', '!belt backup restore', '!belt bootstrap'),
    ok('recover', 'reboot node1', 'requires --allow-data-loss', '!belt rm', '!Writes to'),
    rows(2),
  ],
  'recover cuts the power of a machine that ignores a reboot': [
    BACKED_UP,
    hang('node1', 'ignoresReboot'),
    ok('recover', '!node1-lost'),
    rows(2),
  ],
  'recover replaces a machine that no restart helps, and keeps its disk': [
    BACKED_UP,
    hang('node1', 'hangsAtBoot'),
    run('recover', 3, 'gives up a machine with current data', 'next: belt recover --allow-data-loss', '!belt rm'),
    ok(RECOVER, '!reboot', FROM_BACKUP, `${LOST_WRITES} are not in the restored data. They may still be on node1-lost`),
    rows(1),
    ok('swarm status', `${LOST_WRITES} .* on node1-lost`),
    ok('recover', 'is healthy', 'on node1-lost'),
    setUp('rm node1-lost --allow-data-loss'),
    ok('swarm status', '!Writes to'),
  ],
  'recover replaces a manager that no restart helps': [
    BACKED_UP,
    hang('mg2', 'hangsAtBoot'),
    ok('recover', 'Given up and stopped, with the disks kept: mg2-lost', '!Writes to'),
    ok('swarm status', 'Managers: 3 of 3'),
    rows(2),
  ],
  'status reports the writes on a node that returns after a restore, until they are removed': [
    BACKED_UP,
    story.powerOff('node1'),
    setUp('backup restore --volume shop_data --node node2'),
    ok('swarm status', `${LOST_WRITES} .* on node1`),
    ok('recover --dry-run', 'stop +node1', 'To take it back instead, run belt start node1'),
    setUp('start node1'),
    ok('recover', `${LOST_WRITES} .* on node1`),
    wait(15),
    run('doctor --fail-on warning', 1, 'in shop_data.superseded on node1'),
    setUp('backup restore --from-machine node1 --volume shop_data.superseded --as shop_data.stranded'),
    setUp('volume rm shop_data.superseded --node node1 --allow-data-loss', wait(15)),
    ok('swarm status', '!Writes to'),
  ],
  'recover replaces a fenced node, and does not start its superseded database': [
    BACKED_UP,
    story.powerOff('node1'),
    setUp('backup restore --volume shop_data --node node2'),
    ok('recover', '!reboot', '!start node1:', `${LOST_WRITES} .* on node1-lost`),
    rows(1),
  ],
  'recover reports the writes of a destroyed machine, and leaves no alarm': [
    SCHEDULED,
    destroy('node1'),
    ok(RECOVER, FROM_BACKUP, 'back up the cluster', `${LOST_WRITES} are lost`),
    ok('doctor --fail-on warning'),
  ],
  'recover lists the machines of a relocation, and exits with 0': [
    BACKED_UP,
    { do: 'lose-regions', regions: ['a'] },
    wait(40),
    ok('recover --relocate a=d --allow-data-loss', FROM_BACKUP, 'may still run .*: mg0-lost,node1-lost', 'since'),
    rows(1),
  ],
  'recover names the survivor with --yes as in a dry run': [
    BACKED_UP,
    destroy('mg0', 'mg1'),
    ok('recover --dry-run', 'rebuild .manager. +mg2'),
    ok('recover', 'rebuild mg2'),
    ok('doctor --fail-on warning'),
  ],
  'recover resumes a group whose breaker has tripped': [
    BACKED_UP,
    setUp({ do: 'power-off', node: 'node2' }, { do: 'power-off', node: 'node3' }, wait(400), run('keep --once', 5)),
    setUp(story.POWER_ON),
    ok('swarm status', 'heal.breaker.*Run: belt recover'),
    ok('recover --dry-run', 'resume healing', '!is healthy'),
    ok('recover', 'Healing is paused'),
    ok('swarm status', '!paused'),
  ],
  "recover exits with 3 and keeps an operator's pause": [
    BACKED_UP,
    setUp('group pause workers'),
    run('recover --dry-run', 3, 'not protected'),
    run('recover', 3, 'not protected', 'group workers are paused', '!is healthy'),
    setUp('group resume workers', ok('recover', 'is healthy')),
  ],
  'recover resumes the groups and the schedule after a total loss': [
    SCHEDULED,
    destroy('mg0', 'mg1', 'mg2', ...story.WORKERS),
    ok(RECOVER, 'The latest backup, \\d{8}-\\d{6}', `${LOST_WRITES} are lost`),
    ok('doctor --fail-on warning'),
  ],
  'recover exits with 3 if the controller fails its checks': [
    SCHEDULED,
    destroy('node2'),
    assume({ checkProblem: 'The token has expired' }),
    run('recover', 3, 'not protected', 'The token has expired', 'next: belt controller logs'),
  ],
  'recover exits with 3 if no backup succeeds': [
    SCHEDULED,
    destroy('node2'),
    assume({ storeFault: 'down' }),
    run('recover', 3, 'not protected', 'Failed to back up'),
  ],
  'recover replaces a partial backup': [
    SCHEDULED,
    story.powerOff('node1'),
    setUp(run(CREATE, 3), story.POWER_ON),
    ok('recover', 'The last backup is partial'),
    ok('swarm status', '!partial'),
  ],
};
