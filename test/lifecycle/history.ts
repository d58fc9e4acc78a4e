/**
 * Histories: plain data, generated from a seed without looking at the cluster. A step is an event (`{ do, ... }`) or a
 * command (`{ belt, by, during }`). `during: { change, step }`, or a list of those, runs another step before the
 * command's nth change. `@oldest`, `@previous` and `@newest` are IDs of backups.
 * `@db` is the node where db last started, `@spare` and `@spare2` are other workers, and `%db` is db's volume.
 * With `adopts`, plain Docker has deployed the stack before the command.
 */
import { Random } from '../sim/random.ts';
import { withAdoptionSteps } from './adoption.ts';
import { withTokenSteps } from './tokens.ts';
import { SERVICES, STACK } from './application.ts';
import { withReleaseSteps } from './releases.ts';
import { withAutoscalingSteps } from './autoscaling.ts';
import { backupOperations, renameStack } from './disasters.ts';
import { withDomainSteps } from './domains.ts';
import { withLogSteps } from './log-steps.ts';
import { CREATE } from './stories/steps.ts';
import { withImageSteps } from './prepared-images.ts';

const DEPLOY = 'deploy --healthy-for 2s --timeout 90s';
const NODES = ['node1', 'node2', 'node3', 'node4'];

/** `[weight, generator]` by name. A generator returns a step, a command line, or a list of them. */
function operations(random, services, { backups }) {
  const service = () => (random.chance(0.5) ? services[0] : random.pick(services));
  const home = () => (random.chance(0.75) ? `@${service()}` : random.pick(NODES));
  const spare = () => random.pick(['@spare', '@spare', '@spare2', random.pick(NODES)]);
  const volume = () => (services.includes('wiki') && random.chance(0.2) ? `${STACK}_uploads` : `%${service()}`);
  const flag = (text, chance) => (random.chance(chance) ? ` ${text}` : '');
  const deploy = () => DEPLOY + flag('--no-rollback', 0.05) + flag('--allow-data-loss', 0.05);
  const edit = (set, name = service()) => ({ do: 'edit', service: name, set });
  const constraints = () => [
    null,
    'node.labels.disk==ssd',
    'node.labels.disk==ssd',
    `node.hostname${random.pick(['==', '!='])}${random.pick(NODES)}`,
  ];
  const restore = () =>
    `backup restore latest --volume ${volume()}${flag(`--node ${spare()}`, 0.7)}${flag('--overwrite', 0.4)} --timeout 30s`;
  const wait = (seconds) => ({ do: 'wait', seconds });
  return {
    write: [22, () => ({ do: 'write' })],
    wait: [4, () => wait(random.pick([20, 70, 400]))],
    deploy: [3, deploy],
    release: [3, () => [edit({ version: random.int(1, 99) }), deploy()]],
    badRelease: [1, (name = service()) => [edit({ crashes: true }, name), DEPLOY, edit({ crashes: false }, name)]],
    constrain: [
      2,
      (name = service()) => [
        edit({ constraint: random.pick(constraints()) }, name),
        deploy(),
        ...(random.chance(0.7) ? [edit({ constraint: null }, name)] : []),
      ],
    ],
    suspend: [1, (name = service()) => [edit({ replicas: 0 }, name), deploy(), edit({ replicas: 1 }, name)]],
    dropService: [1, (name = service()) => [edit(null, name), edit({}, 'web'), deploy(), edit({}, name)]],
    rollback: [2, () => `stack rollback ${STACK} --healthy-for 2s --timeout 90s`],
    removeStack: [1, () => `stack rm ${STACK}`],
    label: [3, () => `swarm label ${random.pick([home(), spare()])} ${random.chance(0.8) ? 'disk=ssd' : 'disk-'}`],
    pin: [1, () => `swarm label ${spare()} belt.volume.${volume()}=true`],
    unpin: [1, () => `swarm label ${home()} belt.volume.${volume()}-`],
    move: [4, () => `volume move ${volume()} ${spare()} --timeout 30s`],
    backUp: [4, (keep = random.int(1, 2)) => [CREATE, ...(random.chance(0.5) ? [`backup prune --keep ${keep}`] : [])]],
    schedule: [1, () => `backup schedule --every 1m --to @bucket --keep ${random.int(1, 2)} --timeout 1s`],
    restore: [3, restore],
    failOver: [2, () => [{ do: 'power-off', node: home() }, wait(20), restore()]],
    removeVolume: [1, () => `volume rm ${volume()} --node ${random.pick([home(), spare()])}${flag('--force', 0.4)}`],
    drain: [2, () => `swarm drain ${home()}${flag('--move-volumes', 0.4)} --timeout 30s`],
    activate: [3, () => 'swarm activate @drained'],
    stop: [1, () => `stop ${home()}`],
    restart: [1, () => `restart ${home()}`],
    rejoin: [1, (node = home()) => [`swarm leave ${node}${flag('--force', 0.7)}`, `swarm join mg0 ${node}`]],
    start: [1, () => 'start @off'],
    removeMachine: [1, () => `rm ${home()}${flag('--force', 0.4)}`],
    giveUp: [2, (node = home()) => [{ do: 'power-off', node }, `rm ${node}`]],
    scale: [
      1,
      () => [
        {
          do: 'resize',
          set: { workers: random.int(2, 4), size: random.pick(['1gb', '1gb', '2gb']), moveVolumes: random.chance(0.5) },
        },
        `apply --timeout 3m --drain-timeout 30s${flag('--force', 0.1)}`,
      ],
    ],
    keep: [3, () => [wait(random.pick([70, 400])), 'keep --once --drain-timeout 30s']],
    status: [3, () => random.pick(['swarm status --json', 'service ls --json', 'volume ls --json'])],
    crash: [1, () => ({ do: 'crash', service: service() })],
    powerOff: [
      2,
      () => ({ do: 'power-off', node: random.chance(0.1) ? 'mg0' : random.pick([home(), home(), spare()]) }),
    ],
    powerOn: [6, () => ({ do: 'power-on' })],
    destroy: [1, () => ({ do: 'destroy', node: random.pick([home(), home(), spare()]) })],
    fillDisk: [1, () => ({ do: 'fill-disk', node: random.pick([home(), spare()]) })],
    freeDisks: [2, () => ({ do: 'free-disks' })],
    ...(backups && backupOperations(random, { service, home, spare, volume, flag, edit })),
  };
}

/** About how many changes the longer commands make. */
const CHANGES = { move: 26, apply: 30, keep: 20, restore: 16 };
const FAVORED = ['move', 'restore', 'failOver', 'keep', 'scale', 'destroy', 'drain', 'removeStack'];
const ALWAYS = ['write', 'deploy', 'powerOn', 'activate', 'freeDisks', 'backUp'];
const CONCURRENT = [
  'write',
  'write',
  'powerOff',
  'powerOn',
  'destroy',
  'fillDisk',
  'crash',
  'backUp',
  'move',
  'deploy',
  'restore',
];

/** Each seed uses a part of the services and operations, which makes rare combinations likelier. */
export function generate(seed, length, { without = [], faults = true, backups = false, logs = false } = {}) {
  const random = new Random(seed, 'history');
  const names = Object.keys(SERVICES);
  const services = [
    ...new Set([
      random.chance(0.6) ? random.pick(['db', 'db', 'wiki']) : random.pick(names.slice(0, -1)),
      ...names.filter(() => random.chance(0.12)),
    ]),
  ];
  const all = operations(random, services, { backups });
  const urn = Object.keys(all)
    .filter((name) => !without.includes(name) && (ALWAYS.includes(name) || random.chance(0.6)))
    .flatMap((name) => Array(all[name][0] * (FAVORED.includes(name) && random.chance(0.4) ? 4 : 1)).fill(name));
  const draw = (name) => [all[name][1]()].flat().map((step) => (typeof step === 'string' ? { belt: step } : step));
  const faultRate = faults ? random.pick([0, 0.15, 0.4]) : 0;
  const steps = services.map((service) => ({ do: 'edit', service, set: {} }));
  if (backups && faults && random.chance(0.15)) steps[0].set.role = 'manager';
  if (backups && faults && random.chance(0.3)) steps.push({ do: 'reuse-addresses' });
  const add = (name) => {
    for (const step of draw(name)) {
      steps.push(step);
      if (step.during) continue;
      if (step.belt && faults && random.chance(0.25)) step.by = 'bob';
      if (!step.belt || !random.chance(faultRate * (/move|restore/.test(step.belt) ? 2 : 1))) continue;
      if (random.chance(0.3)) steps.push({ do: 'rerun' });
      const [other] = random.chance(0.5)
        ? [{ do: random.pick(['kill', 'kill', 'ctrl-c']) }]
        : draw(random.pick(CONCURRENT));
      if (other.belt && !step.by) other.by = 'bob';
      step.during = { change: random.int(1, CHANGES[/move|apply|keep|restore/.exec(step.belt)] ?? 12), step: other };
      if (backups && random.chance(0.3)) {
        const [second] = random.chance(0.5) ? [{ do: 'kill' }] : draw(random.pick(['powerOff', 'isolate', 'fillDisk']));
        step.during = [step.during, { change: step.during.change + random.int(1, 6), step: second }];
      }
    }
  };
  // Docker's stack has no pin until this deployment, which must therefore outlast the lease of a killed colleague.
  if (faults && random.chance(0.2)) steps.push({ belt: DEPLOY.replace('90s', '4m'), adopts: true });
  else add('deploy');
  if (random.chance(0.7)) steps.push(...draw('write'), ...draw(random.pick(['backUp', 'schedule'])));
  while (steps.length < length) add(random.pick(urn));
  const mixed = faults
    ? withAutoscalingSteps(seed, withReleaseSteps(seed, steps.slice(0, length), services), services)
    : steps.slice(0, length);
  if (backups && faults) mixed.push({ do: 'recover' });
  const withLogs = (all) => withLogSteps(seed, all, services, { always: logs });
  const extended = faults ? withAdoptionSteps(seed, withLogs(withTokenSteps(seed, mixed)), services) : mixed;
  if (backups && faults && random.chance(0.1) && !without.includes('renameStack'))
    extended.push(...renameStack(random));
  return {
    isHarsh: faults && backups && random.chance(0.7),
    managers: random.chance(0.15) ? 3 : 1,
    pauseMs: random.pick([500, 3_000]),
    steps: faults ? withImageSteps(seed, withDomainSteps(seed, extended)) : extended,
  };
}

/** Removes steps, faults and the second operator for as long as `stillFails` resolves with true. */
export async function shrink(history, stillFails) {
  let best = history;
  const attempt = async (change) => {
    const candidate = { ...best, ...change };
    if (await stillFails(candidate)) best = candidate;
  };
  for (let before = null; before !== best;) {
    before = best;
    if (best.managers > 1 && best.regions === undefined) await attempt({ managers: 1 });
    if (best.isHarsh) await attempt({ isHarsh: false });
    for (const size of [8, 3, 2, 1])
      for (let at = best.steps.length - size; at >= 0; at -= size)
        await attempt({ steps: best.steps.toSpliced(at, size) });
    for (const key of ['during', 'by', 'adopts', 'faults', 'interlude', 'survivors'])
      for (const at of best.steps.keys()) {
        const { [key]: dropped, ...simpler } = best.steps[at];
        if (dropped) await attempt({ steps: best.steps.with(at, simpler) });
      }
  }
  return best;
}
