/** Histories in which operators with outdated folders act on, and recover, a cluster that they can only partly reach. */
import { Random } from '../sim/random.ts';
import { files, ROOT, writeFile } from './runtime/files.ts';

const WORKERS = ['node1', 'node2', 'node3'];
const wait = (seconds) => ({ do: 'wait', seconds });
const CALM = [{ do: 'reconnect' }, { do: 'end-outage' }, { do: 'power-on' }];

/** `[weight, generator]`. Alice keeps the cluster running, and Bob's folder falls behind. */
function operations(random, provider) {
  const worker = () => random.pick(WORKERS);
  const bob = (belt) => ({ belt, by: 'bob' });
  const maybe = (chance, step) => (random.chance(chance) ? [step] : []);
  const outage = (forms) => ({ do: 'outage', provider, form: random.pick(['slow', 'stalls', 'errors', ...forms]) });
  const managers = (fate) => ({ do: 'lose-managers', fate, spared: random.pick([0, 1]) });
  const trouble = (...forms) => [...maybe(0.6, { do: 'outdate-folder' }), ...maybe(0.5, outage(forms))];
  const apply = { belt: 'apply --timeout 3m --drain-timeout 30s' };
  const restore = () =>
    `backup restore latest --from @bucket --timeout 30s ${random.pick(['--create', '--managers spare --without-services'])}`;
  const recover = () => [bob(`swarm rebuild${random.pick(['', ' --create'])}`), bob(restore())];
  const onMachine = () => bob(`${random.pick(['ip', 'bootstrap', 'bootstrap', 'stop', 'rm'])} ${worker()}`);
  return [
    [4, () => [...CALM, { belt: `rm ${worker()} --force` }, { belt: `rm ${worker()} --force` }, wait(130), apply]],
    [2, () => [...CALM, { do: 'resize', set: { managerSize: random.pick(['1gb', '2gb']) } }, apply]],
    [1, () => [{ do: 'destroy', node: worker() }, wait(400), { belt: 'keep --once --drain-timeout 30s' }]],
    [1, () => [{ belt: 'backup create --to @bucket' }]],
    [1, () => [{ do: 'save-folder' }]],
    [6, () => [...trouble(), ...maybe(0.4, managers('cut off')), onMachine(), onMachine(), ...CALM]],
    [
      4,
      () => [
        ...trouble('empty'),
        managers(random.pick(['cut off', 'cut off', 'off', 'destroyed'])),
        ...WORKERS.flatMap((node) => maybe(0.35, { do: 'cut-off', node })),
        ...maybe(0.5, wait(130)),
        ...recover(),
        ...CALM,
      ],
    ],
  ];
}

export function generateRecoveries(seed, length) {
  const random = new Random(seed, 'recoveries');
  const driver = random.pick(['azure', 'docker']);
  const urn = operations(random, driver).flatMap(([weight, generator]) => Array(weight).fill(generator));
  const steps = [
    { do: 'reuse-addresses' },
    { belt: `create 1gb spare --driver ${driver} --region a` },
    { belt: 'backup create --to @bucket' },
    { do: 'save-folder' },
    { do: 'outdate-folder' },
  ];
  while (steps.length < length) steps.push(...random.pick(urn)());
  return { managers: random.pick([1, 3, 3]), driver, steps };
}

const folderOf = (operator) => [...files].filter(([file]) => file.startsWith(`${ROOT}/${operator}/shop/.belt`));

export const RECOVERY_EVENTS = {
  'reuse-addresses': ({ world }) => {
    world.state.reusesAddresses = true;
  },
  'save-folder': (simulation) => {
    simulation.savedFolder = folderOf('alice');
  },
  'outdate-folder': ({ savedFolder }) => {
    if (savedFolder === undefined) return;
    for (const [file] of folderOf('bob')) files.delete(file);
    for (const [file, { text }] of savedFolder) writeFile(file.replace('/alice', '/bob'), text);
  },
  /** The machine keeps running and reaches the other nodes, but no operator reaches it. */
  'cut-off': (_, { machine }) => {
    if (machine) Object.assign(machine, { isCutOff: true, wasCutOff: true });
  },
  reconnect: ({ world }) => {
    for (const machine of world.machines) machine.isCutOff = false;
  },
  'lose-managers': ({ world }, { fate, spared }) => {
    const machines = world.managers.flatMap((node) => world.hostOf(node) ?? []);
    for (const machine of machines.slice(0, Math.max(1, machines.length - spared)))
      if (fate === 'cut off') machine.isCutOff = true;
      else if (fate === 'off') world.setPower(machine, false);
      else world.destroy(machine);
  },
};
