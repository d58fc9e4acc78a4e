/** What backups and restores reach: the bucket, and Docker's Swarm state. */
import { gunzipSync, gzipSync } from 'node:zlib';

import { packTar, unpackTar } from 'modern-tar';

import { BeltError } from '../../../src/errors.ts';
import { clock } from '../runtime/clock.ts';
import { LEAD_IN } from '../../../src/quote.ts';

/** `state.storeFault` is `down` or `full`. A store that is down has already used up its retries. */
export function simulatedBucket(io, signal) {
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

/** `templates/engine/copy-swarm.sh` */
export async function copySwarm(world) {
  const entry = (name, body) => ({ header: { name, size: Buffer.byteLength(body) }, body });
  const tar = await packTar([
    entry('raft/wal/0', JSON.stringify(world.docker)),
    entry('certificates/swarm-node.key', 'key'),
  ]);
  return `frozen 1 open\n${gzipSync(tar, { level: 1 }).toString('base64')}`;
}

/** `templates/engine/put-swarm.sh`. Services are only restored after the loss of every machine. */
export async function putSwarm(world, stdin) {
  const [{ data }] = await unpackTar(gunzipSync(stdin.subarray(stdin.indexOf('\n', LEAD_IN.length) + 1)));
  if (world.belt.nodes.length === 0)
    Object.assign(world.docker, JSON.parse(Buffer.from(data)), { nodes: [], tasks: [] });
  return '';
}
