/** Histories of two members with a store, and the rule that a new checkout sees what the last command saw. */
import { unpackTar } from 'modern-tar';

import { Random } from '../sim/random.ts';
import { files, ROOT } from './runtime/files.ts';
import { declare, setUp, start, wait } from './stories/steps.ts';

const KEYS = ['ca.key', 'ca.crt', 'ssh_key', 'backup.key'];
const READS = /^(ls|ip|plan|status|doctor|swarm (nodes|status)|backup (ls|verify))\b|--dry-run/;

const storeOf = ({ cluster }) => (cluster.store ?? 's3://backups/team').replace('s3://backups/', '');
const objectsOf = (simulation) =>
  Object.keys(simulation.world.bucket).filter((key) => key.startsWith(`${storeOf(simulation)}/belt-store/`));

/** The simulator's age leaves a bundle readable after its first line. */
async function unpack(part) {
  const bytes = Buffer.from(part, 'base64');
  const entries = await unpackTar(bytes.subarray(bytes.indexOf(10) + 1));
  return Object.fromEntries(entries.map(({ header, data }) => [header.name, Buffer.from(data ?? []).toString()]));
}

function newestRevision(simulation) {
  const revisions = objectsOf(simulation).filter((key) => /(?<!lease)\/\d{10}\.json$/.test(key));
  const contents = revisions.map((key) => JSON.parse(simulation.world.bucket[key]).content);
  return contents.toSorted((a, b) => a.revision - b.revision).at(-1);
}

/** What decides whether a checkout can use and rebuild the cluster. `read` returns the text of one of its files. */
function viewOf(read) {
  const { managers, epoch } = JSON.parse(read('agents.json'));
  const generation = JSON.parse(read('facts.json')).facts.generation?.value.number;
  const keys = Object.fromEntries(KEYS.map((name) => [name, read(name)]));
  return { managers: managers.map(({ id }) => id).sort(), epoch, generation, restore: read('restore.json'), ...keys };
}

/** Reads the bucket with none of belt's code. A command that only reads may warn of the store instead. */
export async function checkStore(simulation, { line, operator, stderr }) {
  if (simulation.cluster.members === undefined || (READS.test(line) && /warning: .*store/.test(stderr))) return;

  const cache = [...files.keys()].find((file) =>
    new RegExp(`^${ROOT}/${operator}/shop/.belt/[^/]+/store.json$`).test(file),
  );
  if (cache === undefined) return;

  const fail = (why) => simulation.ledger.fail('store', `belt ${line} exited with 0, but ${why}`);
  const head = newestRevision(simulation);
  if (head === undefined || head.isRemoved || head.movedTo !== null) return fail('the store is empty or closed');

  const parts = { ...(await unpack(head.keys)), ...(await unpack(head.location)) };
  const stored = viewOf((name) => parts[name]);
  const own = viewOf((name) => files.get(cache.replace('store.json', name))?.text);
  const differing = Object.keys(own).filter((part) => JSON.stringify(own[part]) !== JSON.stringify(stored[part]));
  if (differing.length > 0) fail(`a new checkout would get another ${differing.join(', ')}`);
}

function discard(operator) {
  for (const file of files.keys()) if (file.startsWith(`${ROOT}/${operator}/shop/.belt`)) files.delete(file);
}

/** Runs a recovery, and reruns it without faults if it fails. */
async function recover(simulation, { belt, by, during }) {
  const first = await simulation.step({ belt, by, during });
  if (first.exit === 0) return;

  simulation.world.broken.splice(0);
  await simulation.step(wait(100));
  await simulation.step({ belt, by, exit: 0 });
}

export const TEAM_EVENTS = {
  'discard-checkout': (_, { by }) => discard(by),
  'save-store': (simulation) => {
    simulation.world.state.savedStore = objectsOf(simulation);
  },
  /** Deletes what was written since `save-store`, as a restore of the bucket does. */
  'roll-back-store': (simulation) => {
    const { bucket, state } = simulation.world;
    for (const key of objectsOf(simulation)) if (!state.savedStore.includes(key)) delete bucket[key];
  },
  'team-loses-quorum': async (simulation, step) => {
    const { world } = simulation;
    for (const { name } of world.managers.slice(0, 2)) await simulation.step({ do: 'destroy', node: name }, 0);
    await simulation.step(wait(60));
    await recover(simulation, { ...step, belt: 'recover' });
  },
  'team-loses-all': async (simulation, step) => {
    for (const { name } of [...simulation.world.machines]) await simulation.step({ do: 'destroy', node: name }, 0);
    simulation.world.forgetSwarm();
    await simulation.step(wait(60));
    await recover(simulation, { ...step, belt: 'recover --allow-data-loss' });
  },
};

const MEMBERS = ['alice', 'bob'];
const lostReplies = (skips) => ({
  do: 'break',
  call: 'bucket reply .*belt-store',
  message: 'No reply',
  times: 1,
  skips,
});

function operations(random) {
  const member = () => random.pick(MEMBERS);
  const other = (by) => MEMBERS.find((one) => one !== by);
  const checkout = (by) => (random.chance(0.6) ? [{ do: 'discard-checkout', by }] : []);
  const keyChange = () => random.pick(['certs rotate', 'backup create --new-key']);
  const repair = { do: 'repair' };
  let moves = 0;

  /** A colleague's first command writes to the store in the middle of another one, or a reply is lost. */
  const disturbed = (event, by = member()) => {
    const colleague = [
      { do: 'discard-checkout', by: other(by) },
      { belt: 'swarm nodes', by: other(by) },
    ];
    const change = random.int(2, 45);
    const during = random.chance(0.6) ? colleague.map((step) => ({ change, step })) : undefined;
    const faults = random.chance(0.4) ? [lostReplies(random.int(0, 6))] : [];
    return [...checkout(by), ...faults, { do: event, by, during }, repair];
  };
  const down = (...steps) => [
    { do: 'assume', set: { keyStoreFault: 'down' } },
    ...steps,
    { do: 'assume', set: { keyStoreFault: undefined } },
  ];

  return [
    () => disturbed('team-loses-quorum'),
    () => disturbed('team-loses-all'),
    () => disturbed('team-loses-all'),
    (by = member()) => [...checkout(by), { belt: 'swarm nodes', by, exit: 0 }],
    (by = member(), belt = keyChange()) => [lostReplies(random.int(0, 2)), { belt, by }, repair, { belt, by, exit: 0 }],
    (by = member()) => [
      { belt: 'swarm nodes', by, exit: 0 },
      ...down(
        { belt: keyChange(), by, exit: 5 },
        { belt: 'swarm replace mg1', by, exit: 3, prints: 'failed to update the store' },
      ),
      { belt: 'apply', by, exit: 0 },
    ],
    (by = member()) => [
      { belt: 'swarm nodes', by, exit: 0 },
      { do: 'save-store' },
      { belt: keyChange(), by, exit: 0 },
      { do: 'roll-back-store' },
      ...checkout(other(by)),
      { belt: 'swarm replace mg2', by: other(by) },
      { belt: 'swarm nodes', by, exit: 0 },
      { belt: 'apply', by, exit: 0 },
      { belt: 'backup verify', by: other(by), exit: 0 },
    ],
    (by = member()) => [
      { belt: 'swarm nodes', by, exit: 0 },
      declare({ store: `s3://backups/team${++moves}` }),
      ...(random.chance(0.5) ? [lostReplies(random.int(0, 4)), { belt: 'apply', by }, repair] : []),
      { belt: 'apply', by, exit: 0 },
    ],
  ];
}

/** Every recovery restores the first backup, unless a new backup key has come with another. */
export function generateTeam(seed, count) {
  const random = new Random(seed, 'team');
  const all = operations(random);
  const steps = [
    ...start('db'),
    ...setUp(declare({ members: { alice: 'operator', bob: 'operator' } }), 'apply', 'backup create --to @bucket'),
    ...Array.from({ length: count }, () => random.pick(all)()).flat(),
    { do: 'discard-checkout', by: 'bob' },
    { belt: 'swarm nodes', by: 'alice', exit: 0 },
    { do: 'team-loses-quorum', by: 'bob' },
    // The workers survive a rebuild, also in a folder that learns of it from the store.
    { belt: 'backup create', by: 'alice', exit: 0 },
  ];
  return { managers: 3, regions: ['a', 'b', 'c'], steps };
}
