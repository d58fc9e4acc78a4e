/** Regions fail together with their API, while their machines keep running. db's data is in region a. */
import { clock } from './runtime/clock.ts';
import * as story from './stories/steps.ts';
import { storageOf } from './world/disks.ts';
import { PIPELINE } from './tokens.ts';

const { CREATE, DEPLOY, WRITE, byBob, edit, ok, refused, run, setUp, start, wait } = story;

export const THREE_REGIONS = { managers: 3, regions: ['a', 'b', 'c'] };
/** More than any of the recoveries makes. */
const CHANGES = 78;
/** belt remembers for ten seconds that a machine is unreachable, and then stops the services, ms. */
const UNNOTICED_MS = 20_000;

export const REGION_EVENTS = {
  'lose-regions': ({ world }, { regions }) => {
    world.state.downRegions = regions;
    for (const machine of world.machines.filter(({ listed }) => regions.includes(listed.region))) {
      machine.wasInLostRegion = true;
      world.isolate(machine);
    }
    const hasSurvivor = world.machines.some(({ nodeId, wasInLostRegion }) => nodeId && !wasInLostRegion);
    if (world.managers.length === 0 || hasSurvivor) return;

    world.state.formerSwarm ??= structuredClone({ belt: world.belt, docker: world.docker });
    world.forgetSwarm();
  },
  'return-regions': ({ world }, { regions = world.state.downRegions }) => {
    world.state.downRegions = world.state.downRegions.filter((region) => !regions.includes(region));
    world.state.returnedAt ??= clock.now;
    // The world has one swarm, so the former one only returns if no restore has begun to replace it.
    const { formerSwarm } = world.state;
    if (
      formerSwarm &&
      world.machines.every(({ wasInLostRegion, clusterId }) => wasInLostRegion || clusterId === undefined)
    )
      for (const part of ['belt', 'docker']) Object.assign(world[part], formerSwarm[part]);
    world.state.formerSwarm = undefined;
    for (const machine of world.machines.filter(
      ({ isIsolated, listed }) => isIsolated && regions.includes(listed.region),
    ))
      world.setPower(machine, true);
  },
  /** db has one writer. It has both rows, unless the backup was in place before belt could notice the old machine. */
  'expect-newest': ({ world, ledger }) => {
    const writers = world.machines.flatMap((machine) =>
      machine.containers.flatMap(({ state, mounts: [mount] }) =>
        state === 'running' && mount ? storageOf(machine, mount) : [],
      ),
    );
    const { returnedAt = Number.POSITIVE_INFINITY, backupActivatedAt = Number.POSITIVE_INFINITY } = world.state;
    const accepted = backupActivatedAt < returnedAt + UNNOTICED_MS ? [1, 2] : [2];
    const found = writers.map(({ data }) => data.rows.length);
    if (found.length !== 1 || !accepted.includes(found[0]))
      ledger.fail('wrong-rows', `Expected one writer with ${accepted.join(' or ')} rows, but found [${found}]`);
  },
  /** Region d has died during a recovery. The operator specifies another target, and follows belt's refusals. */
  'leave-target': async (simulation, { command }) => {
    const first = await simulation.step({ belt: command });
    const removal = /next: belt (rm .*)/.exec(first.output)?.[1].replaceAll("'", '');
    if (removal !== undefined) {
      await simulation.step(ok(removal));
      await simulation.step(ok(command));
    } else if (first.exit !== 0 || simulation.world.named('node1').listed.region === 'd') {
      const lost = /--relocate (\S+)=REGION\./.exec(first.output)?.[1] ?? 'd';
      await simulation.step(ok(`swarm rebuild --create --relocate ${lost}=g --allow-data-loss`));
    }
  },
  'expect-routes-first': ({ world, ledger }) => {
    const early = world.machines.filter(({ hadProxyWithoutRoutes }) => hadProxyWithoutRoutes).map(({ name }) => name);
    if (early.length > 0) ledger.fail('wrong-machine', `The proxy started without routes on ${early}`);
  },
  'power-off-lost': ({ world }) => {
    for (const machine of world.machines.filter(({ wasInLostRegion }) => wasInLostRegion))
      world.setPower(machine, false);
  },
  /** Each lost machine is off, and has exactly one running successor. */
  'expect-relocated': ({ world, ledger }) => {
    for (const { name } of world.machines.filter(({ wasInLostRegion }) => wasInLostRegion)) {
      const power = world.machines.filter((one) => one.name === name).map(({ isOn }) => (isOn ? 'on' : 'off'));
      if (String(power) !== 'off,on') ledger.fail('wrong-machine', `The machines named ${name} are ${power}`);
    }
  },
};

export const rows = (count) => setUp(wait(10), { do: 'expect-rows', count });
export const loseRegions = (...regions) => [{ do: 'lose-regions', regions }, wait(30)];
/** The backup has one of two rows. */
export const BACKED_UP = [...start('db'), ...setUp(CREATE, WRITE)];
const REPLACE = 'swarm replace --relocate a=d --allow-data-loss';
const FORMER_FILE = '--file belt.cluster.yml.before-relocate';
const TOKEN_CERTIFICATE = { role: 'operator', name: 'token.ci', serial: '01', notAfter: '2100-01-01', revokedAt: null };
const restoreTo = (regions) =>
  `backup restore latest --from @bucket --create --relocate all=${regions} --allow-data-loss`;

const RECOVERIES = {
  'a lost region is replaced': {
    lost: ['a'],
    command: REPLACE,
    elsewhere: 'swarm rebuild --create --relocate a=g --allow-data-loss',
  },
  'a lost majority is relocated': {
    lost: ['a', 'b'],
    command: 'swarm rebuild --create --relocate a=d --relocate b=e --allow-data-loss',
    elsewhere: 'swarm rebuild --create --relocate a=g --relocate b=e --allow-data-loss',
  },
  'every region is relocated': {
    lost: ['a', 'b', 'c'],
    command: 'backup restore latest --create --relocate all=d,e,f --allow-data-loss',
    elsewhere: 'backup restore latest --create --relocate all=g,e,f --allow-data-loss',
  },
};

/** The operations, other than a restore, that give a new node the labels of a former one. */
const SUCCESSIONS = {
  relocated: [loseRegions('a'), REPLACE],
  rebuilt: [{ do: 'destroy', node: 'mg0' }, { do: 'destroy', node: 'mg1' }, wait(20), 'swarm rebuild --create'],
  replaced: ['swarm replace mg1'],
  recreated: [
    'create 1gb --region a spare1',
    'swarm join mg0 spare1',
    'proxy config --nodes mg0,spare1',
    // The next node must not stop before this one serves, and the simulated controller only runs as a step.
    run('swarm upgrade --image debian-13 spare1 --healthy-for 1s', 4, 'spare1 is waiting for the controller'),
  ],
};

const AFTERWARDS = [
  ...rows(1),
  ...setUp(WRITE, edit('db', { version: 2 }), DEPLOY, CREATE),
  { do: 'return-regions' },
  ok('network apply', 'Powered off'),
  ...setUp({ do: 'expect-relocated' }, 'apply', { do: 'expect-relocated' }),
  ok('swarm status', 'still billed', '!has not finished'),
  ...rows(2),
];

export const REGION_STORIES = {
  ...Object.fromEntries(
    Object.entries(RECOVERIES).map(([name, { lost, command }]) => [
      name,
      [BACKED_UP, loseRegions(...lost), ok(`${command} --dry-run`, 'topology becomes 3/3'), ok(command), AFTERWARDS],
    ]),
  ),
  'a region is relocated while only Docker lacks its quorum': [
    BACKED_UP,
    loseRegions('a'),
    story.engineState('node1', 'dead member'),
    ok('swarm rebuild --create --relocate a=d --allow-data-loss'),
    AFTERWARDS,
  ],
  'recover restores again if the first manager dies before Docker has another': [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    setUp(
      {
        belt: 'backup restore latest --create --relocate all=d,e,f --allow-data-loss',
        during: { change: 31, step: { do: 'lose-regions', regions: ['a', 'b', 'c', 'd'] } },
      },
      wait(130),
    ),
    ok('recover --relocate all=g,e,f --allow-data-loss', 'No manager has a usable Swarm state'),
    rows(1),
  ],
  'status leads to a relocation, which apply does not undo': [
    BACKED_UP,
    loseRegions('a'),
    ok('swarm status', 'Every node in docker:a is unreachable.*Run: belt recover', '!constraint-rm|belt start'),
    setUp({ belt: REPLACE, during: { change: 12, step: { do: 'kill' } } }, wait(100)),
    refused('apply', 5, 'next: belt swarm replace --relocate a=d'),
    setUp(REPLACE),
    ok('plan', '!different cluster file'),
    ok('swarm status', '!Every node'),
    rows(1),
  ],
  'doctor does not suggest starting a machine that is gone': [
    BACKED_UP,
    setUp('swarm drain node2 node3 mg0 mg1 mg2', { do: 'destroy', node: 'node1' }, wait(30)),
    run('doctor', 1, 'node1: belt recover', '!next: belt start'),
    ok('swarm status', 'add or activate one'),
    ok('apply', 'any data to restore, run: belt swarm status'),
    ok('swarm status', 'belt backup restore --volume shop_data'),
  ],
  'a restore on a new computer leads to the running cluster': [
    BACKED_UP,
    setUp(story.lose({ survivors: ['mg0', 'mg1', 'mg2', 'node1', 'node2', 'node3'] })),
    refused('backup restore latest --from @bucket --identity @key --create --dry-run', 5, 'next: belt swarm adopt'),
    setUp('backup restore latest --from @bucket --identity @key --folder-only', 'swarm status'),
    rows(2),
  ],
  'a domain follows a relocation': [
    setUp(edit('web', { domain: 'shop.example.test' }), DEPLOY),
    loseRegions('a'),
    ok(REPLACE, 'Point the DNS records of shop.example.test', '!198.18.0.1\\b'),
    ok('domain ls', '!198.18.0.1\\b'),
  ],
  'a restored node gets the proxy only after its routes': [
    setUp(edit('web', { domain: 'shop.example.test' }), edit('db'), DEPLOY, WRITE, CREATE),
    loseRegions('a', 'b', 'c'),
    ok('backup restore latest --create --relocate all=d,e,f --allow-data-loss', 'Services: 3 of 3 healthy'),
    { do: 'expect-routes-first' },
  ],
  ...Object.fromEntries(
    Object.entries(SUCCESSIONS).map(([kind, steps]) => [
      `a ${kind} node gets the proxy only after its routes`,
      [
        setUp(edit('web', { domain: 'shop.example.test' }), DEPLOY, ...steps),
        { do: 'expect-routes-first' },
        setUp('keep --once'),
        ok('service ls', 'belt-proxy_traefik .* healthy'),
      ],
    ]),
  ),
  'recover asks again before it gives up a region that fails after its prompt': [
    BACKED_UP,
    setUp({ do: 'destroy', node: 'node3' }, story.powerOff('node2')),
    {
      belt: 'recover',
      prints: 'docker:a is unreachable',
      answers: [{ agrees: true }, { agrees: false }],
      during: { change: 2, step: { do: 'lose-regions', regions: ['a'] } },
    },
    setUp({ do: 'return-regions' }, wait(30), 'recover'),
    rows(2),
  ],
  'only a named region that is down is lost': [
    BACKED_UP,
    refused(REPLACE, 5, 'is not lost'),
    loseRegions('a'),
    refused('swarm replace --relocate x=d', 2, 'matches no machine'),
    refused('swarm replace --relocate a=a', 2, 'Cannot relocate'),
    refused('swarm replace --relocate b=d', 5, 'is not lost'),
    refused('apply', 5),
    { do: 'return-regions' },
    wait(30),
    rows(2),
  ],
  'a controller does not heal after a relocation has taken over its backups': [
    start('db'),
    setUp('backup schedule --every 1h --to @bucket --timeout 1s', 'keep --once'),
    { do: 'take-over-destination' },
    { do: 'destroy', node: 'node3' },
    wait(900),
    refused('keep --once', 5, 'no longer heals'),
  ],
  'a relocation without a backup leaves the service stopped': [
    start('db'),
    loseRegions('a'),
    run(REPLACE, 3, 'No backup has', 'do not remove them'),
    rows(undefined),
    ok('swarm status', 'has not finished'),
    setUp({ do: 'return-regions' }),
    run('doctor --strict', 1, 'node1-lost has returned, and runs shop_db'),
    ok('network apply', '!Powered off.*node1'),
    ok('swarm status', 'only copy of shop_data', '!belt rm.*node1'),
    ok(REPLACE, 'Copied volume shop_data from node1-lost'),
    rows(1),
  ],
  'a target without quota leaves the cluster as it was': [
    BACKED_UP,
    loseRegions('a'),
    story.assume({ fullRegion: 'd' }),
    refused(REPLACE, 1, 'No quota in d', 'Nothing was declared lost'),
    { do: 'return-regions' },
    story.assume({ fullRegion: null }),
    wait(30),
    ok('swarm status', '!has not finished'),
    refused(REPLACE, 5, 'is not lost'),
    rows(2),
  ],
  'a relocation requires the backups, or takes the data from the returned machine': [
    BACKED_UP,
    loseRegions('a'),
    story.assume({ storeFault: 'down' }),
    refused(REPLACE, 5, 'nothing was declared lost', '--without-backups'),
    setUp(run(`${REPLACE} --without-backups`, 3), { do: 'return-regions' }, story.assume({ storeFault: null })),
    setUp('network apply', { do: 'power-off-lost' }),
    ok(REPLACE, 'Starting node1-lost', 'Copied volume shop_data'),
    rows(2),
    setUp(CREATE, { do: 'destroy', node: 'node1' }, wait(30), 'apply', 'backup restore latest --volume shop_data'),
    rows(2),
  ],
  'a returned database is critical, and its rows can be fetched': [
    BACKED_UP,
    loseRegions('a'),
    setUp(REPLACE, { do: 'return-regions' }),
    run('doctor --strict', 1, 'node1-lost has returned, and runs shop_db', 'belt network apply'),
    setUp('network apply', 'doctor --strict'),
    refused('backup restore --from-machine node2-lost --volume shop_data', 1, 'not found'),
    ok('backup restore --from-machine node1-lost --volume shop_data --as copy', 'from node1-lost'),
    setUp({ do: 'expect-relocated' }),
    rows(1),
  ],
  'a returned region is a target again, and is not lost': [
    BACKED_UP,
    loseRegions('a'),
    setUp(REPLACE, { do: 'return-regions' }, 'network apply', CREATE),
    loseRegions('d'),
    setUp('swarm replace --relocate d=a --allow-data-loss'),
    refused('swarm replace --relocate a=e', 5, 'is not lost'),
    rows(1),
  ],
  'one option relocates several regions': [
    BACKED_UP,
    loseRegions('a', 'b'),
    setUp(ok('swarm rebuild --create --relocate a,b=d,e --allow-data-loss', 'topology becomes 3/3')),
    rows(1),
  ],
  'a relocation refuses a target that is down too': [
    BACKED_UP,
    loseRegions('a', 'd'),
    refused(REPLACE, 1, 'Cannot relocate to docker in d'),
    loseRegions('a', 'b', 'd'),
    refused('swarm replace --relocate a=e', 5, 'next: belt swarm rebuild --create --relocate a=e'),
    loseRegions('a', 'b', 'c', 'd'),
    refused(restoreTo('d,e,f'), 1, 'Cannot relocate to docker in d'),
    setUp(restoreTo('e,f,g')),
    rows(1),
  ],
  'an outdated folder does not restore over a relocated cluster': [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    setUp(restoreTo('d,e,f'), WRITE),
    byBob(refused(restoreTo('g'), 5, 'already recreated')),
    setUp('apply', CREATE, WRITE),
    byBob(refused(restoreTo('d,e,f'), 5, 'already recreated', 'doctor --adopt')),
    byBob(ok('doctor --adopt mg0 mg1 mg2 node1 node2 node3')),
    byBob(ok('swarm status', '!has not finished')),
    byBob(refused(restoreTo('d,e,f'), 5)),
    rows(3),
  ],
  'a folder from before a relocation changes nothing when its region returns': [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    setUp(restoreTo('d,e,f'), WRITE, { do: 'return-regions' }),
    ...['create 1gb extra', 'cluster rm life3 --force'].map((command) =>
      byBob(refused(command, 5, 'recovery has replaced this cluster')),
    ),
    byBob(ok('cluster rm life3 --force --dry-run', 'warning: A recovery has replaced')),
    byBob(run('doctor', 1, 'warning: A recovery has replaced', '!duplicate name')),
    rows(2),
  ],
  'a second restore is told who runs the first': [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    {
      ...ok(restoreTo('d,e,f')),
      during: { change: 4, step: byBob(run(restoreTo('d,e,f'), 5, 'alice is restoring this cluster')) },
    },
    byBob(refused(restoreTo('d,e,f'), 5, 'already recreated')),
    setUp(CREATE),
    rows(1),
  ],
  'a restore stops if a colleague has restored the cluster during its prompt': [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    {
      ...run(restoreTo('d,e,f'), 5, 'already recreated'),
      answers: [{ agrees: true, steps: [byBob(ok(restoreTo('d,e,f'))), WRITE] }],
    },
    byBob(ok(CREATE)),
    rows(2),
  ],
  'a colleague continues a relocation that has crashed': [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    { ...run(restoreTo('d,e,f'), 'killed'), during: { change: 6, step: { do: 'kill' } }, isSetup: true },
    byBob(ok(restoreTo('d,e,f'))),
    byBob(ok(CREATE)),
    rows(1),
  ],
  'an abandoned relocation replaces nothing': [
    BACKED_UP,
    setUp(byBob(ok('swarm status'))),
    loseRegions('a', 'b', 'c'),
    { ...run(restoreTo('d,e,f'), 'killed'), during: { change: 6, step: { do: 'kill' } }, isSetup: true },
    byBob(refused('create 1gb extra --region g', 5, 'recovery has replaced this cluster')),
    ok('backup restore --abandon'),
    byBob(ok('backup restore --abandon')),
    byBob(ok('create 1gb extra --region g')),
  ],
  'a relocated cluster names the deploy tokens to replace': [
    setUp({ do: 'issue-token' }, story.assume({ certificates: [TOKEN_CERTIFICATE] })),
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    setUp(ok(restoreTo('d,e,f'), 'Replace it: belt stack token ci'), { do: 'issue-token' }),
    { ...ok(DEPLOY), by: PIPELINE },
  ],
  'a cloud disk is relocated once': [
    setUp(edit('db', { disk: 10 })),
    BACKED_UP,
    loseRegions('a'),
    setUp(ok(REPLACE, 'is kept and billed'), WRITE),
    byBob(ok('swarm replace --relocate a=e --allow-data-loss', 'No node is left to move')),
    rows(2),
  ],
  'an outdated folder keeps the machines of a relocation': [
    BACKED_UP,
    loseRegions('a'),
    setUp(REPLACE),
    { do: 'return-regions' },
    byBob(ok('ls')),
    byBob(ok('network apply', 'Powered off')),
    byBob(refused('apply', 5, 'would move nodes back')),
    setUp({ do: 'expect-relocated' }),
    byBob(refused('rm node1-lost', 5, '--allow-data-loss')),
    rows(1),
  ],
  ...Object.fromEntries(
    Object.entries(RECOVERIES).map(([name, { lost, command }]) => [
      `${name}, and only --revert applies the former file`,
      [
        start('db'),
        setUp(CREATE),
        loseRegions(...lost),
        setUp(command, { do: 'return-regions' }, 'network apply', 'apply'),
        setUp(...lost.map((_, at) => `rm mg${at}-lost node${at + 1}-lost --allow-data-loss`)),
        setUp(refused(`apply ${FORMER_FILE}`, 5, 'would move nodes back')),
        setUp({ do: 'expire-deferred' }),
        refused(`apply ${FORMER_FILE}`, 5, 'would move nodes back to docker:a', '--revert'),
        setUp(ok(`plan ${FORMER_FILE} --revert`, 'mg0')),
      ],
    ]),
  ),
  'a failed node that was replaced in another region does not pause its group': [
    setUp('create 1gb node4 --region d', story.powerOff('node1'), 'swarm replace node1 node4', wait(900)),
    ok('plan', 'is not in the swarm', '!did not join', '!paused'),
  ],
  'a replaced node that has the only copy of a volume is not destroyed': [
    start('db'),
    setUp(
      'create 1gb node4 --region d',
      story.powerOff('node1'),
      'swarm replace node1 node4 --allow-data-loss',
      wait(900),
    ),
    ok('plan', 'shop_data', '!destroy +node1'),
  ],
  'status leads to an unfinished restore, and does not miss a backup': [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    setUp({ ...run(restoreTo('d,e,f'), 'killed'), during: { change: 32, step: { do: 'kill' } } }, wait(30)),
    ok('swarm status', 'is waiting for the restore of volume shop_data', '!No backup', '!has no backup'),
  ],
  'the former file does not undo a replacement in another region': [
    setUp('create 1gb node4 --region d'),
    ok('swarm replace node1 node4', 'outside the regions of group'),
    setUp('rm node1', { do: 'edit-cluster-file', from: '(count: 3.*?)a,b', to: '$1d,b' }, 'apply'),
    byBob(refused('apply', 5, 'would move nodes back')),
    byBob(setUp('apply --revert')[0]),
    byBob(ok('plan', 'matches')),
  ],
};

const RETURN = { do: 'return-regions' };
const NEWEST = [wait(30), ...setUp('network apply'), wait(10), { do: 'expect-newest' }, ...setUp(WRITE, CREATE)];

/** What can happen before any change of a recovery, and what the operator does afterwards. A rerun may be refused. */
const DISTURBANCES = {
  killed: ({ command }) => ({ during: [{ do: 'kill' }], after: [ok(command), ...AFTERWARDS] }),
  'the region returns': ({ command }) => ({ during: [RETURN], after: [RETURN, { belt: command }, ...NEWEST] }),
  'killed, and the region returns': ({ command }) => ({
    during: [{ do: 'kill' }],
    after: [RETURN, wait(30), { belt: command }, ...NEWEST],
  }),
  'the target dies': ({ lost, elsewhere }) => ({
    during: [{ do: 'lose-regions', regions: [...lost, 'd'] }],
    after: [...loseRegions(...lost, 'd'), { do: 'leave-target', command: elsewhere }, ...rows(1), RETURN, ...NEWEST],
  }),
  'the target has no quota': ({ elsewhere }) => ({
    during: [story.assume({ fullRegion: 'd' })],
    after: [{ belt: elsewhere }, ...rows(1), RETURN, ...NEWEST],
  }),
  'the store is down, and the region returns': ({ command }) => ({
    during: [story.assume({ storeFault: 'down' })],
    after: [RETURN, story.assume({ storeFault: null }), wait(30), { belt: command }, ...NEWEST],
  }),
};

/** Each disturbance at every `stride`th change. The disturbances take turns, so a sample meets different changes. */
export function* disturbedRelocations(stride) {
  for (const [name, recovery] of Object.entries(RECOVERIES))
    for (const [index, [what, disturb]] of Object.entries(DISTURBANCES).entries()) {
      const first = 1 + Math.floor((index * stride) / Object.keys(DISTURBANCES).length);
      const { during, after } = disturb(recovery);
      for (let change = first; change <= CHANGES; change += stride) {
        const disturbed = { belt: recovery.command, during: during.map((step) => ({ change, step })) };
        const steps = [...BACKED_UP, ...loseRegions(...recovery.lost), disturbed, wait(100), ...after];
        yield [`${name}: ${what}, change ${change}`, { ...THREE_REGIONS, steps }];
      }
    }
}
