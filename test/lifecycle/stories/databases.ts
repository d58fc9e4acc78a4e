/** Stories about copies without a pause, and about empty data in the place of the real one. */
import { PIPELINE } from '../tokens.ts';
import {
  assume,
  breaks,
  byBob,
  CREATE,
  declare,
  DEPLOY,
  edit,
  HEALTHY,
  killed,
  LAST_ONLY,
  lose,
  ok,
  RESTORE,
  run,
  setUp,
  start,
  wait,
  WORKERS,
  WRITE,
} from './steps.ts';

const UNPAUSED = { 'belt.backup.pause': 'false' };
const DUMP = { ...UNPAUSED, 'belt.backup.dump': 'dump' };
const LOAD = { ...DUMP, 'belt.backup.load': 'load' };
const BUSY_BACKUP = [assume({ busyReads: 20 }), CREATE, assume({ busyReads: 0 })];
const REPLACE = 'backup restore --volume shop_data --overwrite';
const OLDEST = 'backup restore @oldest --volume shop_data --overwrite';
const APPLY = 'apply --timeout 3m --drain-timeout 30s';
const PRUNE = [{ do: 'prune-volume', node: '@db', volume: 'shop_data' }, wait(30)];
const status = (...prints) => ({ belt: 'swarm status', prints, isSetup: true });
const rows = (count) => ({ do: 'expect-rows', count });
const loadWith = (command) => ({ do: 'set-labels', service: 'shop_db', labels: { 'belt.backup.load': command } });
const bind = (source) => ({ mount: { volumes: [{ type: 'bind', source, target: '/data' }] } });
const NESTED = {
  mount: { volumes: [...bind('./data').mount.volumes, { type: 'bind', source: './data/new', target: '/new' }] },
};
/** Killed once the target has a verified copy, before the record names it. */
const unrecordedMove = (node) => [
  { ...run(`volume move shop_data ${node}`, 'killed'), during: { change: 17, step: { do: 'kill' } } },
  wait(130),
];
const replacedMachine = () =>
  setUp(
    edit('logs', { constraint: 'node.hostname==node1' }),
    DEPLOY,
    WRITE,
    WRITE,
    CREATE,
    { do: 'destroy', node: 'node1' },
    wait(100),
    `${APPLY} --allow-data-loss`,
    wait(30),
  );

export const DATABASE_STORIES = {
  'database: a dump is loaded into every kind of mount': [
    setUp(
      ['files', 'search'].map((name) => edit(name, { labels: LOAD })),
      edit('db', { labels: LOAD, disk: 10 }),
    ),
    setUp(DEPLOY, WRITE, BUSY_BACKUP),
    setUp(ok('backup show latest', 'shop_data .* dump')),
    setUp(
      ['db', 'files', 'search'].map((name) =>
        byBob(ok(`backup restore --volume %${name} --overwrite`, 'Loaded the dump')),
      ),
    ),
    setUp(lose(), ok(`${RESTORE} --create`, 'Loaded the dump of service shop_files', 'of service shop_search')),
    HEALTHY,
  ],
  'database: one load fills all volumes of a service': [
    setUp(edit('wiki', { labels: LOAD }), DEPLOY, WRITE, CREATE, lose()),
    breaks('shell load_dump', 'a second load', { skips: 1, status: 1 }),
    setUp(ok(`${RESTORE} --create`, 'shop_pages.unpaused', 'shop_uploads.unpaused')),
    rows(1),
  ],
  'database: a service without a load command stays stopped': [
    setUp(edit('db', { labels: DUMP }), ok(DEPLOY, 'Add the label belt.backup.load'), WRITE, BUSY_BACKUP),
    setUp(
      run(REPLACE, 3, 'belt.backup.load=COMMAND', '--accept-unpaused', 'To keep the present data'),
      rows(undefined),
    ),
    setUp('swarm label node1 belt.volume.shop_data=true', wait(10), rows(2)),
    setUp(lose(), run(`${RESTORE} --create`, 3, 'shop_db stays stopped', 'belt.backup.load=COMMAND'), rows(undefined)),
    setUp(loadWith('load'), ok(`${RESTORE} --create`, 'Loaded the dump'), rows(1)),
  ],
  'database: a failed or killed load replaces nothing': [
    setUp(edit('db', { labels: LOAD }), DEPLOY, WRITE, CREATE, WRITE, loadWith('false')),
    setUp(run(REPLACE, 1, 'Nothing was replaced'), rows(2), loadWith('load')),
    setUp(killed(REPLACE), wait(130), ok(REPLACE, 'Loaded the dump'), rows(1)),
    setUp(ok(`${REPLACE} --accept-unpaused`, 'may be corrupt', '!Loaded')),
    setUp('old archives shop_data --to @bucket', ok(REPLACE, 'Loaded the dump')),
  ],
  'database: files without a pause or a dump are held only if they changed': [
    setUp(edit('db', { labels: UNPAUSED }), DEPLOY, WRITE, CREATE, ok(REPLACE, '!without a pause')),
    setUp(BUSY_BACKUP, run(REPLACE, 3, 'its files changed'), rows(undefined)),
  ],
  'database: a recreated volume stays a problem until it is restored': [
    start('db'),
    setUp(WRITE, WRITE, CREATE, PRUNE, WRITE, status('shop_data on node1 was recreated')),
    setUp(ok(CREATE, 'was recreated'), CREATE, `backup prune ${LAST_ONLY}`),
    run(REPLACE, 5, 'has its former data'),
    setUp(byBob(status('was recreated')), { do: 'follow' }, rows(3), status('!was recreated')),
  ],
  'database: a cluster restore warns that its backup has a recreated volume': [
    start('db'),
    setUp(WRITE, WRITE, CREATE, PRUNE, WRITE, CREATE, lose()),
    setUp(ok(`${RESTORE} --create`, 'warning: The volume shop_data on node1 was recreated.*--overwrite')),
    setUp(status('was recreated'), { do: 'follow' }, rows(3)),
  ],
  'database: a restore creates the nested directories that are newer than its backup': [
    setUp(edit('db', bind('./data')), DEPLOY, WRITE, CREATE, edit('db', NESTED), DEPLOY),
    breaks('shell create_directory', 'disk full', { status: 1 }),
    setUp(ok('backup restore --volume %db --overwrite', 'create directory new.*disk full'), rows(1)),
  ],
  'database: a renamed project directory is refused': [
    setUp(edit('db', bind('./data')), DEPLOY, WRITE, edit('db', bind('./other'))),
    run(DEPLOY, 5, 'by its former path'),
  ],
  'database: a recreated volume can be accepted': [
    start('db'),
    setUp(CREATE, PRUNE, WRITE, WRITE, 'volume move shop_data node2', status('on node2 was recreated')),
    ok('backup restore --abandon --volume shop_data'),
    setUp(status('!was recreated'), ok(CREATE, '!was recreated'), REPLACE, rows(2)),
  ],
  'database: a global service that starts empty on a new machine is a problem': [
    replacedMachine(),
    setUp(status('shop_logs on node1 was recreated'), { do: 'follow' }, wait(10), rows(2), status('!was recreated')),
  ],
  'database: a restore does not take a new machine for the saved one': [
    replacedMachine(),
    setUp(lose({ survivors: WORKERS, keepsFolder: true }), run(`${RESTORE} --create`, 3, 'was recreated')),
    setUp(status('was recreated'), { do: 'follow' }, wait(10), rows(2), status('!was recreated')),
  ],
  "database: a volume in a service's next image is kept": [
    setUp(edit('db', { mount: {} }), DEPLOY, edit('db', { mount: 'image' }), ok(DEPLOY, '!once more'), WRITE),
    setUp({ do: 'crash', service: 'db' }, wait(20), rows(1)),
  ],
  'database: a volume of an image that belt cannot inspect is kept after the rollout': [
    breaks('engine GET /images/app', 'No such image', { code: 'engine', times: 99 }),
    setUp(edit('db', { mount: 'image' }), ok(DEPLOY, 'restarts once more'), WRITE),
    setUp({ do: 'crash', service: 'db' }, wait(20), rows(1), ok(DEPLOY, 'up to date')),
  ],
  'database: a project directory with files is decided once for everyone': [
    ['alice', 'bob'].map((operator) => ({ do: 'write-file', file: `${operator}/shop/data/dev.db` })),
    edit('db', bind('./data')),
    run(DEPLOY, 2, '--data-dir ./data'),
    run(`${DEPLOY} --data-dir typo`, 2, 'no service has a writable mount'),
    ok(`${DEPLOY} --data-dir data`, 'Directory ./data is stored in volume shop_dir.data-\\w+ on node1'),
    setUp(WRITE, edit('db', { version: 1 }), byBob(ok(DEPLOY, '!Directory')), rows(1)),
    run(`${DEPLOY} --config-dir data`, 2, 'is data'),
  ],
  'database: a token gets a project directory, but no nested one': [
    setUp(
      edit('db', bind('./data')),
      { do: 'issue-token' },
      { ...ok(DEPLOY, 'Directory ./data'), by: PIPELINE },
      WRITE,
    ),
    setUp(edit('web', bind('./data/uploads')), { ...run(DEPLOY, 1, 'cannot create ./data/uploads'), by: PIPELINE }),
  ],
  'database: a missing host path is refused in the plan': [
    edit('db', bind('/srv/missing')),
    run(`${DEPLOY} --dry-run`, 1, 'mkdir -p /srv/missing'),
  ],
  "database: a move gathers a service's volumes from two nodes": [
    setUp(declare({ workers: 4 }), APPLY, start('wiki'), CREATE, { do: 'destroy', node: 'node1' }, wait(100)),
    setUp('backup restore --volume shop_pages --node node2', 'backup restore --volume shop_uploads --node node3'),
    setUp(ok('volume move shop_pages node4', 'shop_uploads is on another node'), rows(1)),
  ],
  "database: the loss of a move's source leads to the target's copy, not to an older backup": [
    setUp(start('db'), CREATE, WRITE, unrecordedMove('node3'), unrecordedMove('node2')),
    setUp({ do: 'destroy', node: 'node1' }, wait(60), status('left a copy on node2')),
    setUp({ do: 'recover' }, rows(2)),
  ],
  'database: a cancelled restore does not decide latest': [
    start('db'),
    setUp(CREATE, WRITE, WRITE),
    setUp([7, 8].flatMap((change) => [{ ...run(OLDEST, 130), during: { change, step: { do: 'ctrl-c' } } }, wait(130)])),
    setUp(rows(3), status('!has not finished'), WRITE, CREATE, ok(REPLACE, '!interrupted'), rows(4)),
  ],
};
