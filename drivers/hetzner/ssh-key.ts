/** The cluster's SSH key. A server created without one gets an expired root password, which blocks every login. */
import { hash } from 'node:crypto';

import type { ClusterTag } from '../../src/machines/machine.ts';
import { partName } from '../../src/provision/parts.ts';
import type { Api } from './api.ts';
import { hasReason } from './errors.ts';
import { createOwned } from './resources.ts';
import { Resource } from './schemas.ts';

/** Returns the key's name in the project. A project has each key only once, whoever added it. */
export async function ensureKey(api: Api, cluster: ClusterTag, publicKey: string): Promise<string> {
  const blob = Buffer.from(publicKey.trim().split(/\s+/)[1] ?? '', 'base64');
  const md5 = hash('md5', blob);
  const find = async (): Promise<Resource | undefined> =>
    (await api.list('ssh_key', Resource, { fingerprint: md5.replace(/(..)(?=.)/g, '$1:') }))[0];
  const body = { name: `${partName(cluster.clusterId)}-${md5.slice(0, 8)}`, public_key: publicKey.trim() };
  const create = (): Promise<Resource> =>
    createOwned(api, 'ssh_key', Resource, cluster, body).catch(async (error: unknown) => {
      const found = hasReason(error, 'uniqueness_error') ? await find() : undefined;
      if (found === undefined) throw error;
      return found;
    });
  return ((await find()) ?? (await create())).name;
}
