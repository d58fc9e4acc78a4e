/** What backups and restores reach: the bucket, restic, Docker's Swarm state and the controller's secrets. */
import { createHash } from 'node:crypto';

import { BeltError } from '../../../src/errors.ts';
import { clock } from '../runtime/clock.ts';

const sha256 = (bytes) => createHash('sha256').update(bytes).digest('hex');

/** `state.storeFault` is `down` or `full`. A store that is down has already used up its retries. */
function simulatedBucket(io, signal) {
  const { bucket, observer, state } = io.world;
  const request =
    (changes, act) =>
    async (...args) => {
      await io.call({ changes, signal });
      if (state.storeFault === 'down') throw new BeltError('failed', 'Please reduce your request rate');
      return act(...args);
    };
  return {
    put: request(true, (key, body) => {
      if (state.storeFault === 'full') throw new BeltError('disk', 'The object store is full');
      bucket[key] = Buffer.from(body).toString('latin1');
      observer.stored(key, io.process);
    }),
    remove: request(true, (key) => delete bucket[key]),
    objects: request(false, (prefix, isRecursive) => {
      const keys = Object.keys(bucket).filter((key) => key.startsWith(prefix));
      const names = isRecursive ? keys : keys.map((key) => prefix + /^[^/]*\/?/.exec(key.slice(prefix.length)));
      return [...new Set(names)]
        .sort()
        .map((name) => ({ name, bytes: bucket[name]?.length ?? 0, storedAt: clock.now }));
    }),
    send: request(false, ({ name, query, headers }) => {
      if (query) return { body: '' };
      if (!(name in bucket))
        throw new BeltError('failed', `${name}: The specified key does not exist`, { reason: 'not_found' });
      const start = Number(/\d+/.exec(headers.range) ?? 0);
      return { status: 206, headers: {}, stream: [Buffer.from(bucket[name].slice(start), 'latin1')] };
    }),
  };
}

/** restic stores a volume as one pack. It makes its requests to the real repository code. */
async function simulatedRestic(runner, { action, words, repository, access, around = (_, answer) => answer() }) {
  const send = async (method, path, text = '') => {
    const request = { method, path, body: [Buffer.from(text)] };
    const { status, body = [] } = await around(request, () => repository.answer(request, access));
    const content = Buffer.concat(await Array.fromAsync(body)).toString();
    if (status >= 300 || (method === 'GET' && !path.endsWith('/') && !path.endsWith(sha256(content))))
      throw new BeltError('remote_command', `Failed to ${action}: ${method} ${path} returned ${status}`);
    return content;
  };
  const save = (type, text) => send('POST', `/${type}/${sha256(text)}`, text).then(() => sha256(text));
  const names = async (type) => JSON.parse(await send('GET', `/${type}/`)).map(({ name }) => name);
  const packOf = async (id) => JSON.parse(await send('GET', `/snapshots/${id}`)).pack;
  const [verb, name, id] = words;
  if (verb === 'restic_init') return save('keys', `${clock.now}`).then(() => send('POST', '/config', 'config'));
  await names('index');
  if (verb === 'restic_backup') {
    const pack = await save('data', await runner.run(action, ['read_data', name]));
    return save('snapshots', JSON.stringify({ pack, at: clock.now }));
  }
  if (verb === 'restic_restore')
    return runner.run(action, ['unpack', name], { input: await send('GET', `/data/${await packOf(id)}`) });
  const used = await Promise.all((await names('snapshots')).map(packOf));
  for (const pack of await names('data')) if (!used.includes(pack)) await send('DELETE', `/data/${pack}`);
}

/** Each function gets the process's connection to the world, and the arguments of the function that it replaces. */
export const BACKUP_EDGES = {
  openBucket: (io, { signal }) => simulatedBucket(io, signal),
  runRestic: (_io, ...args) => simulatedRestic(...args),
  copySwarm: async ({ world }) => ({ folder: Buffer.from(JSON.stringify(world.docker)), frozenMs: 1, locked: false }),
  /** Services are only restored after the loss of every machine, so no node and no task is left. */
  putSwarm: async ({ world }, _connection, _machine, { folder }) => {
    if (world.belt.nodes.length === 0)
      Object.assign(world.docker, JSON.parse(Buffer.from(folder)), { nodes: [], tasks: [] });
    return [];
  },
  ensureController: async ({ world }, _ws, { secrets }) => {
    world.belt.secrets = secrets;
  },
  controllerSecret: ({ world }, _ws, name) => world.belt.secrets?.find((secret) => secret.name === name)?.value ?? null,
  readControllerSetup: async ({ world }) => (world.belt.secrets ? { secrets: world.belt.secrets } : null),
  controllerCredentials: async () => [],
  restoreController: async ({ world }, _ws, { secrets }) => {
    world.belt.secrets = secrets;
    return world.managers.map(({ name }) => name);
  },
};
