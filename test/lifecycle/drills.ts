/**
 * Histories whose every outcome is known. After random faults belt may refuse almost anything, so only these notice a
 * needless refusal or a false report. Each drill starts and ends with a healthy cluster.
 */
import { Random } from '../sim/random.ts';
import { STACK } from './application.ts';
import { rowsInUse } from './backup-year.ts';
import { CREATE, DEPLOY, run, setUp, WRITE, wait } from './stories/steps.ts';
import { PIPELINE } from './tokens.ts';

const RETURN = [{ do: 'power-on' }, wait(30)];
const HAS_DRY_RUN = /^(backup (create|restore|rm|prune)|volume (move|rm|restore|backup)|swarm (drain|restore)) /;

/** A command line stands for a step that must exit with 0. `@former` is db's node when the drill starts. */
const DRILLS = {
  move: ['volume move %db @spare', 'volume move %db @db', run('volume rm %db --node @former', 0, '.moved')],
  failedMove: [{ do: 'fill-disk', node: '@spare' }, run('volume move %db @spare', 1, 'MB free'), { do: 'free-disks' }],
  cancelledMove: [
    { ...run('volume move %db @spare', 'killed'), isKilledAtStop: true },
    run(DEPLOY, 5),
    'volume move %db @db',
  ],
  evacuate: ['swarm drain @db --move-volumes', { do: 'expect-healthy' }, 'swarm activate @drained'],
  hold: [run('swarm drain @db', 0, 'shop_db'), 'swarm activate @drained', wait(20), 'restart @db', wait(30)],
  refusals: [
    run('rm @db', 5, 'only copy of .*shop_data'),
    run('volume rm %db --node @db --force', 5, 'in use'),
    run('swarm label @spare belt.volume.%db=true', 5),
    run('volume move missing @spare', 1, 'not found'),
    run('volume move ../x @spare', 2),
    run('backup restore --volume ../x', 2),
    run('volume ls node99', 1),
    run('backup restore --volume missing', 1),
    run('backup restore --volume %db', 5, '--overwrite'),
    // If an earlier drill has restored the cluster from the latest backup, the command would only repeat that restore.
    CREATE,
    run('backup restore latest --create', 5),
  ],
  undo: [
    CREATE,
    WRITE,
    CREATE,
    run('backup restore @previous --volume %db --overwrite', 0, 'shop_data.replaced'),
    'backup restore --volume %db --overwrite',
  ],
  killedRestore: [
    { ...run('backup restore @oldest --volume %db --overwrite', 'killed'), isKilledAtStop: true },
    run(CREATE, 3),
    run(DEPLOY, 5, 'has not finished'),
    { do: 'follow' },
  ],
  beside: [
    CREATE,
    WRITE,
    'backup restore --volume %db --as copy --node @db',
    run('volume rm copy --node @db', 5),
    'volume rm copy --node @db --force',
  ],
  failOver: [
    CREATE,
    { do: 'power-off', node: '@db' },
    wait(30),
    run('volume ls', 0, 'shop_db.* is waiting for its data.*Last backup: \\d+s ago'),
    run(CREATE, 3, 'unreachable'),
    'backup restore --volume %db --node @spare',
    ...RETURN,
    run('volume move %db @db', 0, 'renamed'),
    'volume rm %db --node @former --force',
  ],
  deletedVolume: [
    CREATE,
    `stack rm ${STACK}`,
    wait(10),
    'volume rm %db --node @db --force',
    run(DEPLOY, 5),
    'backup restore --volume %db --node @spare',
    DEPLOY,
  ],
  archives: [
    'old archives --to @bucket',
    WRITE,
    'old archives %db --to @bucket',
    WRITE,
    'backup restore --volume %db --overwrite',
  ],
  oldRestic: [
    { do: 'restic', version: '0.12.1' },
    run(CREATE, 0, 'full archives'),
    WRITE,
    'backup restore --volume %db --overwrite',
    { do: 'restic' },
  ],
  damage: [
    CREATE,
    'backup verify --read-data',
    { do: 'flip-backup' },
    run('backup restore --volume %db --overwrite', 1),
    run('backup verify --read-data', 1),
    run('backup show latest', 0, 'damaged'),
    { do: 'flip-backup' },
    'backup verify @newest --read-data',
    run('backup show latest', 0, 'complete'),
  ],
  retention: [
    `${CREATE} --name kept`,
    WRITE,
    CREATE,
    WRITE,
    CREATE,
    run('backup prune --keep last=1,daily=0,weekly=0', 0, 'Removed [1-9]'),
    run('backup rm @newest', 5),
    'backup verify kept',
    'backup rm kept --allow-data-loss',
  ],
  twoBackups: [
    { ...run(CREATE, 0), during: { change: 5, step: { belt: 'backup prune --keep 1', by: 'bob' } } },
    'backup verify --read-data',
  ],
  schedule: [
    'backup schedule --every 1h --to @bucket --timeout 1s',
    { belt: 'keep --once', exit: 0, isBackupDue: true },
    run('swarm status', 0, 'Last complete backup: \\d+s ago.*every 1h'),
    'backup schedule --every off',
  ],
  migration: [
    { do: 'edit', service: 'db', set: { migration: { schema: 1, seconds: 1 } } },
    `${DEPLOY} --backup`,
    WRITE,
    run('backup restore --volume %db --overwrite', 0, '--rerun-migrations'),
    `${DEPLOY} --rerun-migrations`,
  ],
  totalLoss: [CREATE, { do: 'lose-cluster', exit: 0 }, 'apply'],
  partialBackup: [
    CREATE,
    { do: 'power-off', node: '@db' },
    wait(30),
    run(CREATE, 3),
    { do: 'lose-cluster', keepsFolder: true, exit: 0 },
    'apply',
  ],
  lostManagers: [
    CREATE,
    WRITE,
    { do: 'lose-cluster', survivors: ['node1', 'node2', 'node3'], keepsFolder: true, exit: 0 },
    'apply',
  ],
  emptiedSurvivor: [
    CREATE,
    'volume move %db @spare',
    { do: 'lose-cluster', survivors: ['@former'], keepsFolder: true, exit: 0 },
    'apply',
  ],
  tokenBackup: [
    { do: 'issue-token' },
    { do: 'edit', service: 'db', set: { version: 2 } },
    { ...run(`${DEPLOY} --backup`, 1, 'token cannot take a backup.*without --backup'), by: PIPELINE, isReadOnly: true },
    { ...run(DEPLOY, 0), by: PIPELINE },
  ],
  stateFile: [
    'old archives --to @bucket',
    'old state',
    'backup verify @stateFile',
    { do: 'lose-cluster', keepsFolder: true, command: 'backup restore @stateFile --create', exit: 0 },
    'apply',
  ],
  lostQuorum: [{ do: 'lose-quorum' }, 'apply'],
};

/** Consecutive seeds start with each drill in turn. */
export function generateDrills(seed) {
  const random = new Random(seed, 'drills');
  const names = Object.keys(DRILLS);
  const chosen = new Set([names[(2 * seed) % names.length], names[(2 * seed + 1) % names.length], random.pick(names)]);
  // A bind mount and a global service's volume cannot leave their node.
  const other = random.pick(chosen.has('evacuate') ? ['web', 'wiki'] : ['web', 'wiki', 'files', 'logs']);

  const steps = [
    ...['db', other].map((service) => ({ do: 'edit', service, set: {} })),
    DEPLOY,
    WRITE,
    CREATE,
    ...[...chosen].flatMap((name) => [
      { do: 'begin-drill', drill: name },
      WRITE,
      ...DRILLS[name],
      { do: 'expect-healthy' },
    ]),
    'volume ls --json',
    'backup ls --json',
  ].flatMap((step) => {
    if (typeof step !== 'string') return step;
    return HAS_DRY_RUN.test(step) && random.chance(0.3) ? [run(`${step} --dry-run`, 0), run(step, 0)] : run(step, 0);
  });
  return { managers: chosen.has('lostQuorum') ? 3 : 1, isHarsh: random.chance(0.5), steps };
}

/** Each drill on its own, without concurrent writes. */
export function drillStories() {
  const stepOf = (step) => (typeof step === 'string' ? run(step, 0) : step);

  return Object.entries(DRILLS).map(([name, drill]) => [
    `drill ${name.replaceAll(/[A-Z]/g, ' $&').toLowerCase()}`,
    {
      managers: name === 'lostQuorum' ? 3 : 1,
      steps: [
        ...setUp({ do: 'edit', service: 'db', set: {} }, DEPLOY, WRITE, CREATE, { do: 'begin-drill' }, WRITE),
        ...drill.map((step) => (step === 'apply' ? setUp(step)[0] : stepOf(step))),
        ...setUp({ do: 'expect-healthy' }),
      ],
    },
  ]);
}

export const DRILL_EVENTS = {
  'begin-drill': (simulation) => {
    simulation.formerNode = simulation.ledger.datasets.get('db:/data').node;
  },
  /** Damages db's newest backup without changing its size. A second call repairs it. */
  'flip-backup': ({ world, ledger }) => {
    const { archive } = ledger.backups.all().findLast(({ volume }) => volume === `${STACK}_data`);
    world.bucket[archive] = [...world.bucket[archive]].reverse().join('');
  },
  'expect-healthy': async (simulation) => {
    const { world, ledger, edits } = simulation;
    await simulation.step(wait(20));
    const fail = (what) => ledger.fail('exit', `After the drill, ${what}`);

    for (const name of Object.keys(edits))
      if (!world.running().some(({ service }) => service === `${STACK}_${name}`)) fail(`${name} is not running`);
    if (!rowsInUse(world).get('db:/data')?.length) fail('db has no rows');
    if (world.docker.services.some(({ Spec }) => Spec.Labels['belt.stopped'] ?? Spec.Labels['belt.hold']))
      fail('a service is still marked');
    if (world.machines.length !== world.belt.nodes.length) fail('the machines and the nodes differ');

    const { output } = await simulation.step(run('swarm status', 0));
    if (/unhealthy|has not finished|its data/.test(output)) fail(`status reports a problem:\n${output}`);
  },
};
