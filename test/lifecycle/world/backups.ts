/** What backups and restores reach: the bucket, and Docker's Swarm state. */
import { crc32, gunzipSync, gzipSync } from 'node:zlib';

import { packTar, unpackTar } from 'modern-tar';

import { BeltError } from '../../../src/errors.ts';
import { clock } from '../runtime/clock.ts';
import { LEAD_IN } from '../../../src/quote.ts';
import { ShellExit } from './shell-exit.ts';
import { createVolume } from './disks.ts';
import { putService } from './docker-api.ts';
import { quorumOf } from './membership.ts';
import { LOG_PREFIX } from './logs.ts';
import { checkObjectLoss } from '../grants.ts';

/** `state.storeFault` is `down` or `full`, and `keyStoreFault` only affects the members' store. A store that is down has already used up its retries. */
export function simulatedBucket(io, signal) {
  const { bucket, observer, state } = io.world;
  const faultAt = (key) => {
    if (String(key).startsWith(LOG_PREFIX)) return state.logStoreFault;
    return (String(key).includes('/belt-store/') && state.keyStoreFault) || state.storeFault;
  };
  const request =
    (verb, act, changes = verb !== 'read') =>
    async (...args) => {
      await io.call({ changes, signal });
      if (faultAt(args[0].name ?? args[0]) === 'down') throw new BeltError('failed', 'Please reduce your request rate');
      io.world.failIfBroken(
        `bucket ${verb} ${args[0].name ?? args[0]}`,
        ({ message }) => new BeltError('failed', message),
      );
      if (changes && state.foreignFolder && args[0].startsWith(state.foreignFolder))
        observer.fail('foreign-write', `belt ${io.process.line} changed ${args[0]} of another cluster`);
      return act(...args);
    };
  return {
    put: request('put', (key, body) => {
      if (faultAt(key) === 'full') throw new BeltError('disk', 'The object store is full');
      bucket[key] = Buffer.from(body).toString('latin1');
      state.storedAt[key] = clock.now;
      io.world.partition?.rules.stored(io.process, key);
      if (!key.startsWith(LOG_PREFIX)) observer.backups.stored(key, io.process);
      else if (key.endsWith('/positions.json')) io.world.logs.collected(io.process.positionsReadAt);
    }),
    create: request('put', (key, body) => {
      if (key in bucket) return false;
      bucket[key] = Buffer.from(body).toString('latin1');
      state.storedAt[key] = clock.now;
      io.world.failIfBroken(`bucket reply ${key}`, ({ message }) => new BeltError('failed', message));
      return true;
    }),
    remove: request('remove', (key) => {
      if (key in bucket) checkObjectLoss(io.world, io.process, key);
      io.world.partition?.rules.checkRemoval(io.process, key);
      delete bucket[key];
      observer.backups.removed(io.process);
    }),
    first: request('read', (prefix, isWanted) => {
      const keys = Object.keys(bucket).filter((key) => key.startsWith(prefix));
      return keys.sort().find(isWanted) ?? null;
    }),
    objects: request('read', (prefix, isRecursive) => {
      const keys = Object.keys(bucket).filter((key) => key.startsWith(prefix));
      const names = isRecursive ? keys : keys.map((key) => prefix + /^[^/]*\/?/.exec(key.slice(prefix.length)));
      return [...new Set(names)]
        .sort()
        .map((name) => ({ name, bytes: bucket[name]?.length ?? 0, storedAt: state.storedAt[name] ?? clock.now }));
    }),
    send: request('read', ({ name, query, headers }) => {
      if (query) return { body: '' };
      if (name.endsWith('/positions.json')) io.process.positionsReadAt = clock.now;
      if (!(name in bucket))
        throw new BeltError('failed', `${name}: The specified key does not exist`, { reason: 'not_found' });
      const start = Number(/\d+/.exec(headers.range) ?? 0);
      return { status: 206, headers: {}, stream: [Buffer.from(bucket[name].slice(start), 'latin1')] };
    }),
  };
}

/** `templates/engine/copy-swarm.sh` */
export async function copySwarm(world) {
  const entry = (name, body) => ({ header: { name, size: Buffer.byteLength(body) }, body });
  const tar = await packTar([
    entry('raft/wal/0', JSON.stringify(world.docker)),
    entry('certificates/swarm-node.key', 'key'),
  ]);
  return `frozen 1 open\n${gzipSync(tar, { level: 1 }).toString('base64')}`;
}

/** Docker restarts the first manager's tasks before belt can drain it, and they initialize their empty volumes. */
function restartOwnTasks(world, machine, { nodes, tasks, services }) {
  const self = nodes.find(({ Description }) => Description.Hostname === machine.name);
  for (const { NodeID, ServiceID, Spec, Status } of tasks) {
    const service = services.find(({ ID }) => ID === ServiceID)?.Spec.Name;
    if (NodeID !== self?.ID || Status.State !== 'running' || service === undefined) continue;
    for (const { Source, Target, VolumeOptions } of Spec.ContainerSpec.Mounts?.filter((one) => one.Source) ?? []) {
      const storage = machine.paths[Source] ?? createVolume(machine, Source, VolumeOptions?.Labels);
      storage.data ??= {
        dataset: world.observer.datasetOf(machine, { service }, { Destination: Target }).key,
        rows: [],
      };
    }
  }
}

function stopPinnedServices(world, script) {
  const single = world.docker.services.filter(({ Spec }) => Spec.Mode.Replicated?.Replicas === 1);
  for (const [, pin, key, record] of script.matchAll(/(node\.labels\.\S+) ([\w.]+)=(\{.*\})/g))
    for (const { Spec } of single.filter((one) => one.Spec.TaskTemplate.Placement?.Constraints?.includes(pin)))
      putService(world, { ...Spec, Labels: { ...Spec.Labels, [key]: record }, Mode: { Replicated: { Replicas: 0 } } });
}

/** `templates/engine/put-swarm.sh`. Surviving workers keep the tasks that the backup knows. */
export async function putSwarm(world, machine, script, stdin) {
  const packed = stdin.subarray(stdin.indexOf('\n', LEAD_IN.length) + 1);
  if (machine.restoredSwarm === crc32(packed)) return '';
  if (machine.restoredSwarm || machine.dockerId) throw new ShellExit('Docker is already part of a swarm (active)');
  // The world has one swarm. The rule `two-swarms` judges a restore beside a leader.
  if (world.leader && quorumOf(world).length > 0) return '';
  machine.restoredSwarm = crc32(packed);

  const [{ data }] = await unpackTar(gunzipSync(packed));
  const saved = JSON.parse(Buffer.from(data));
  const tasks = saved.tasks.filter(
    ({ NodeID, Status }) => Status.State === 'complete' || world.machines.some(({ dockerId }) => dockerId === NodeID),
  );
  Object.assign(world.docker, saved, { nodes: world.docker.nodes, tasks });
  restartOwnTasks(world, machine, saved);
  stopPinnedServices(world, script);
  return '';
}
