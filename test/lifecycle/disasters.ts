/** Backups, restores and lost managers in generated histories. */
import { STACK } from './application.ts';
import { KEY, shareFolder } from './backup-year.ts';
import { files, ROOT, writeFile } from './runtime/files.ts';

const DEPLOY = 'deploy --healthy-for 2s --timeout 90s';
const APPLY = 'apply --timeout 3m --drain-timeout 30s';
const CREATE = 'backup create --to @bucket';
const WRITE = { do: 'write' };
const wait = (seconds) => ({ do: 'wait', seconds });

/** `[weight, generator]` by name. They extend and replace the operations of `history.ts`, whose helpers they get. */
export function backupOperations(random, { service, home, spare, volume, flag, edit }) {
  const maybe = (chance, ...steps) => (random.chance(chance) ? steps : []);
  const anyBackup = () => random.pick(['latest', 'latest', '@oldest', '@previous', '@newest']);
  const restore = (id, name, flags) => `backup restore ${id} --volume ${name}${flags} --timeout 30s`;
  const prune = () => `backup prune --keep last=${random.int(1, 2)},daily=0,weekly=0`;
  const lose = (node) => [{ do: random.pick(['power-off', 'isolate', 'destroy']), node }, wait(20)];
  const failOver = (name = service()) => [...lose(`@${name}`), restore('latest', `%${name}`, ' --node @spare')];
  const fault = (changes) => ({
    change: random.int(1, changes),
    step: random.pick([
      { do: 'kill' },
      { do: 'kill' },
      { do: 'ctrl-c' },
      { do: 'fill-disk', node: home() },
      { do: 'power-off', node: home() },
    ]),
  });
  const migration = (name) => edit({ migration: { schema: random.int(100, 999), seconds: 1 } }, name);

  const interlude = (name = service()) =>
    random.pick([
      [],
      [APPLY, DEPLOY, WRITE],
      [APPLY, `stack rm ${STACK}`, DEPLOY, WRITE],
      [CREATE],
      ['swarm status', { do: 'follow' }],
      [restore('latest', `%${name}`, ' --node @spare')],
      [`${DEPLOY} --allow-data-loss`, WRITE, edit({ replicas: 0 }, name), DEPLOY, edit({ replicas: 1 }, name)],
    ]);
  const disaster = () => ({
    do: 'lose-cluster',
    survivors: random.pick([[], [], ['node1', 'node2', 'node3'], [random.pick(['node1', 'node2'])]]),
    keepsFolder: random.chance(0.5),
    backup: random.chance(0.85) ? 'latest' : '@oldest',
    faults: maybe(0.65, fault(45), ...maybe(0.2, fault(45))),
    interlude: interlude(),
  });
  const faulty = (name) => [
    {
      belt: random.pick([
        `volume move %${name} @spare --timeout 30s`,
        restore(anyBackup(), `%${name}`, ' --overwrite'),
      ]),
      during: fault(24),
    },
    ...maybe(0.7, { do: 'power-on' }, { do: 'free-disks' }),
    random.pick([WRITE, CREATE, { do: 'follow' }]),
  ];

  return {
    backUp: [6, () => CREATE + flag('--full', 0.05) + flag(`--name kept${random.int(1, 9)}`, 0.1)],
    archive: [1, () => 'old archives --to @bucket'],
    schedule: [1, () => 'backup schedule --every 5m --to @bucket --keep last=1,daily=0,weekly=0 --timeout 1s'],
    restore: [3, () => restore(anyBackup(), volume(), flag(`--node ${spare()}`, 0.3) + flag('--overwrite', 0.8))],
    beside: [1, () => restore(anyBackup(), volume(), ` --as copy${random.int(1, 9)}`)],
    failOver: [2, failOver],
    undoMigration: [
      2,
      (name = service()) => [
        CREATE,
        migration(name),
        DEPLOY,
        WRITE,
        CREATE,
        ...maybe(0.3, prune()),
        restore('@previous', `%${name}`, ' --overwrite'),
        ...random.pick([[], failOver(name), [disaster()]]),
      ],
    ],
    backUpAndDeploy: [
      1,
      () => [
        CREATE,
        WRITE,
        ...maybe(0.7, `stack rm ${STACK}`),
        ...maybe(0.5, `rm ${random.pick(['node1', 'node2'])}`, APPLY),
        `${DEPLOY} --backup`,
        DEPLOY,
      ],
    ],
    truncate: [1, () => [{ do: 'write', truncates: true }, CREATE, prune()]],
    prune: [2, prune],
    removeBackup: [1, () => `backup rm ${random.pick(['@oldest', '@newest'])}${flag('--allow-data-loss', 0.2)}`],
    inspect: [1, () => random.pick(['backup ls --json', 'backup verify --read-data'])],
    oldRestic: [1, () => [{ do: 'restic', version: '0.12.1' }, CREATE, { do: 'restic' }]],
    disaster: [3, () => [...maybe(0.3, ...lose(home())), ...maybe(0.6, CREATE), disaster()]],
    emptiedSurvivor: [1, () => [CREATE, `volume move ${volume()} @spare --timeout 30s`, WRITE, disaster()]],
    rebuild: [1, () => ({ do: 'lose-quorum' })],
    rotate: [1, () => ({ do: 'rotate-ca' })],
    chain: [2, (name = service()) => [...faulty(name), ...faulty(name), ...faulty(name)]],
    chooseCopy: [
      1,
      (name = service()) => [
        ...failOver(name),
        { do: 'power-on' },
        {
          belt: APPLY,
          during: { change: 2, step: { belt: `swarm label @spare belt.volume.%${name}=true`, by: 'bob' } },
        },
      ],
    ],
    renameVolume: [1, (name = service()) => [edit({ suffix: '2' }, name), DEPLOY, edit({ suffix: '' }, name)]],
    isolate: [2, () => ({ do: 'isolate', node: home() })],
    cutOff: [1, () => [{ do: 'cut-off', node: home() }, random.pick([CREATE, DEPLOY, APPLY]), { do: 'reconnect' }]],
    follow: [3, () => ({ do: 'follow' })],
    recover: [3, () => ({ do: 'recover' })],
  };
}

/** The last steps of a history in which the stack gets another name. */
export const renameStack = (random) => [
  ...(random.chance(0.5) ? [{ belt: `stack rm ${STACK}` }] : []),
  { belt: DEPLOY, stack: 'store', keepsVolumes: random.chance(0.6) },
];

const ownFile = (name) =>
  files.keys().find((file) => file.startsWith(`${ROOT}/alice/shop/.belt`) && file.endsWith(name));

function destroyAll(simulation, machines) {
  simulation.audit();
  for (const machine of machines) simulation.world.destroy(machine);
  simulation.ledger.audit(() => true);
}

/** A backup from before a service's first write rightly brings the service back empty, unless its data has survived. */
function acceptEmptyData(ledger, { takenAt }) {
  for (const dataset of ledger.datasets.values()) {
    const isNewer = dataset.accepted.every(([first]) => ledger.writtenAt[first] > takenAt);
    if (isNewer && !ledger.copies().some(({ data }) => data.dataset === dataset.key)) dataset.accepted.push([]);
  }
}

/** Destroys all machines but the survivors. The operator keeps the backup key as `@key`. */
async function loseMachines(simulation, { survivors = [], keepsFolder }) {
  const { world, formerNode } = simulation;
  writeFile(KEY, files.get(ownFile('/backup.key')).text);

  const names = survivors.map((name) => (name === '@former' ? formerNode : name));
  destroyAll(
    simulation,
    world.machines.filter(({ name }) => !names.includes(name)),
  );
  if (world.machines.length === 0) world.forgetSwarm();

  if (!keepsFolder) for (const file of files.keys()) if (file.includes('/shop/.belt')) files.delete(file);
  await simulation.step(wait(20));
}

export const DISASTER_EVENTS = {
  'lose-machines': loseMachines,
  /** Continues with a new, empty cluster. The first one's backups stay in the bucket, and `@key` opens them. */
  'other-cluster': async (simulation) => {
    const { world } = simulation;
    [world.state.foreignFolder] = /^.*\/cluster-\w+/m.exec(Object.keys(world.bucket).join('\n'));
    await loseMachines(simulation, {});
    await simulation.step({ belt: 'apply', exit: 0 });
  },
  restic: ({ world }, { version }) => {
    world.state.resticVersion = version;
  },
  'rotate-ca': async (simulation) => {
    await simulation.step({ belt: 'certs rotate' });
    shareFolder();
  },
  'lose-quorum': async (simulation) => {
    const { world } = simulation;
    const managers = world.managers.flatMap((node) => world.hostOf(node) ?? []);
    if (managers.length < 3) return;
    destroyAll(simulation, managers.slice(0, 2));
    await simulation.step(wait(20));
    await simulation.step({ belt: 'swarm rebuild --create', exit: 0 });
  },
  /** Destroys all machines but the survivors, and restores. After a failure, `interlude` runs before the rerun. */
  'lose-cluster': async (simulation, step) => {
    const { backup = 'latest', command, exit, faults, interlude = [] } = step;
    const { ledger } = simulation;
    const catalog = ledger.backups.catalog();
    if (catalog.length === 0 || catalog.some(({ missing }) => missing.some(({ part }) => part === 'state'))) return;

    await loseMachines(simulation, step);
    if (backup === '@oldest' && catalog[0].data.length === 0) acceptEmptyData(ledger, catalog[0]);

    const belt = command ?? `backup restore ${backup} --from @bucket --identity @key --create --timeout 30s`;
    const first = await simulation.step({ belt, exit, during: faults });
    if (first.exit !== 0) {
      // Without a folder, `apply` rightly creates another cluster.
      const steps = [
        { do: 'power-on' },
        { do: 'free-disks' },
        wait(130),
        ...(ownFile('/state.json') ? interlude : []),
        first.belt,
      ];
      for (const step of steps)
        if (ledger.violation === null) await simulation.step(typeof step === 'string' ? { belt: step } : step);
    }
    shareFolder();
  },
};
