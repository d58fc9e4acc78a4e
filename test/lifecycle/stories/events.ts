/** The events that only stories use. */
import { files, ROOT, writeFile } from '../runtime/files.ts';
import { create } from '../world/driver.ts';
import { removeContainer, usersOf, storageOf } from '../world/disks.ts';
import { FENCE_EVENTS } from './fence.ts';

const objectsIn = ({ bucket }, pattern) => Object.keys(bucket).filter((key) => new RegExp(pattern).test(key));
const isHistory = (name) => /^(switches|restore-history)/.test(name);
const filesLike = (pattern) => [...files.keys()].filter((file) => new RegExp(pattern).test(file.slice(ROOT.length)));

export const STORY_EVENTS = {
  ...FENCE_EVENTS,
  break: ({ world }, fault) => world.broken.push({ ...fault }),
  repair: ({ world }) => world.broken.splice(0),
  assume: ({ world }, { set }) => Object.assign(world.state, structuredClone(set)),
  'remember-machines': ({ world }) => {
    world.state.knownMachines = world.machines.map(({ uid }) => uid);
  },
  /** A star marks a machine that was created after `remember-machines`. */
  'expect-machines': ({ world, ledger }, { names }) => {
    const found = world.machines.map(({ name, uid }) => (world.state.knownMachines.includes(uid) ? name : `${name}*`));
    if (found.sort().join(' ') !== names) ledger.fail('exit', `Expected the machines ${names}, but found ${found}`);
  },
  'expect-objects': ({ world, ledger }, { matching, count }) => {
    const found = objectsIn(world, matching);
    if (found.length !== count) ledger.fail('exit', `Expected ${count} objects like ${matching}: ${found.join(' ')}`);
  },
  /** Damages the newest matching object without changing its size. */
  'flip-object': ({ world }, { matching }) => {
    const key = objectsIn(world, matching).at(-1);
    world.bucket[key] = [...world.bucket[key]].reverse().join('');
  },
  'truncate-object': ({ world }, { matching }) => {
    const key = objectsIn(world, matching).at(-1);
    world.bucket[key] = world.bucket[key].slice(0, 10);
  },
  'delete-objects': ({ world, ledger }, { matching }) => {
    for (const key of objectsIn(world, matching)) delete world.bucket[key];
    ledger.audit(() => true);
  },
  /** Leaves the claim of a copy of the cluster that was restored later. */
  'take-over-destination': ({ world }) => {
    const [key] = objectsIn(world, '/owners/');
    world.bucket[key.replace(/owners\/\d+/, `owners/${Date.now() + 1}`)] = world.bucket[key];
  },
  /** Leaves the managers' schedule of belt 0.8. */
  'old-schedule': ({ world }, { places }) => {
    world.belt.schedule = { everyMs: 6 * 3_600_000, keep: 3, places, recipients: [], last: null };
  },
  /** Copies the newest matching object. */
  'copy-object': ({ world }, { matching, to }) => {
    world.bucket[to] = world.bucket[objectsIn(world, matching).at(-1)];
  },
  /** Leaves what belt 0.5 would have written. */
  'drop-stamps': ({ world }) => {
    for (const key of objectsIn(world, 'switches.json')) delete world.bucket[key];
    for (const name of Object.keys(world.belt.notes)) if (name.startsWith('switches')) delete world.belt.notes[name];
    for (const machine of world.machines) delete machine.stamps;
    for (const disk of world.state.disks ?? []) delete disk.stamp;
  },
  'expect-rows': ({ world, ledger }, { count }) => {
    const { machine, mounts } = world.running().find(({ mounts: own }) => own.length > 0) ?? {};
    const found = machine && storageOf(machine, mounts[0]).data.rows.length;
    if (found !== count) ledger.fail('wrong-rows', `Expected ${count ?? 'no service with'} rows, but found ${found}`);
  },
  /** Leaves the update order that belt 0.6 would have deployed. */
  'start-first': ({ world }) => {
    for (const { Spec } of world.docker.services)
      for (const config of [Spec.UpdateConfig, Spec.RollbackConfig]) config.Order = 'start-first';
  },
  /** Someone stops a service with Docker and prunes its volume. Nothing can keep Docker from starting it empty. */
  'prune-volume': ({ world, ledger }, { machine, volume }) => {
    for (const container of usersOf(machine, volume)) removeContainer(machine, container, { withVolumes: false });
    delete machine.volumes[volume];
    ledger.waive(({ source }) => source === volume);
    ledger.audit(() => true);
    world.wake();
  },
  'set-labels': ({ world }, { service, labels }) => {
    Object.assign(world.docker.services.find(({ Spec }) => Spec.Name === service).Spec.Labels, labels);
  },
  'remember-tasks': ({ world }) => {
    world.state.knownTasks = world.docker.tasks.map(({ ID }) => ID);
  },
  /** Also fails if a task has been created since `remember-tasks`. */
  'expect-order': ({ world, ledger }, { order }) => {
    for (const { Spec } of world.docker.services)
      if (Spec.UpdateConfig.Order !== order || Spec.RollbackConfig.Order !== order)
        ledger.fail('exit', `Expected ${Spec.Name} to use ${order}`);
    if (world.docker.tasks.some(({ ID }) => !world.state.knownTasks.includes(ID)))
      ledger.fail('exit', 'A change of the order has replaced a task');
  },
  /** The machine hangs. `fault` is `ignoresReboot` or `hangsAtBoot`, if a reboot does not end that. */
  hang: ({ world }, { machine, fault }) => {
    if (fault !== undefined) machine[fault] = true;
    world.isolate(machine);
  },
  'remember-history': ({ world }) => {
    world.state.knownHistory = structuredClone(Object.entries(world.belt.notes).filter(([name]) => isHistory(name)));
  },
  /** Only the destination keeps the switches since `remember-history`, as if the other side of a split had made them. */
  'revert-history': ({ world }) => {
    for (const name of Object.keys(world.belt.notes).filter(isHistory)) delete world.belt.notes[name];
    Object.assign(world.belt.notes, Object.fromEntries(world.state.knownHistory));
  },
  'write-file': (_, { file, text = 'text' }) => writeFile(`${ROOT}/${file}`, text),
  'expect-drained': ({ world, ledger }, { names }) => {
    const drained = world.docker.nodes.filter(({ Spec }) => Spec.Availability === 'drain');
    const found = drained.map(({ Description }) => Description.Hostname).sort();
    if (found.join(' ') !== names) ledger.fail('exit', `Expected the drained nodes '${names}', but found '${found}'`);
  },
  'delete-files': (_, { matching }) => {
    for (const file of filesLike(matching)) files.delete(file);
  },
  'edit-cluster-file': (_, { from, to }) => {
    const [file] = filesLike('alice/shop/belt.cluster.yml$');
    writeFile(file, files.get(file).text.replace(new RegExp(from), to));
  },
  /** As 30 days after the lost machines were removed. */
  'expire-deferred': ({ world }) => {
    for (const file of filesLike('deferred.json')) files.delete(file);
    for (const name of Object.keys(world.belt.notes)) if (name.startsWith('deferred')) delete world.belt.notes[name];
  },
  'truncate-file': (_, { matching }) => {
    const file = filesLike(matching).toSorted().at(-1);
    writeFile(file, files.get(file).bytes.subarray(0, 200));
  },
  /** Someone renames the machine in the cloud's console. */
  rename: (_, { machine }) => {
    machine.listed.name = 'renamed';
  },
  /** A colleague who did not see the machine has created another with its name. */
  duplicate: ({ world }, { machine: { name, listed } }) => {
    const order = { type: listed.size, memoryMb: listed.memoryMb, image: listed.image, tags: listed.tags };
    create(world, listed.driver, order, { name, region: listed.region });
    world.machines.at(-1).listed.createdAt = new Date(Date.parse(listed.createdAt) - 1_000).toISOString();
  },
};
