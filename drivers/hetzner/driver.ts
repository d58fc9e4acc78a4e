/** The `Driver` for Hetzner Cloud. */
import { realPace } from '../../src/concurrency/clock.ts';
import { type Driver, type Problem, problemOf } from '../../src/provision/driver.ts';
import { firewallProblems } from '../../src/provision/firewall.ts';
import { requireApiReachable } from '../../src/provision/api-reachability.ts';
import { cmd } from '../../src/errors.ts';
import { Api, type ApiPorts, TOKEN_REQUIRED } from './api.ts';
import { destroy, power, resize } from './changes.ts';
import { createServers } from './create.ts';
import { machineOf } from './machine.ts';
import { DEFAULT_IMAGE, type HetznerOptions } from './options.ts';
import { LABELS, owned, withLabel } from './resources.ts';
import { RULE_LIMITS } from './rules.ts';
import { Image, Server, ServerType } from './schemas.ts';
import { machineTypes } from './server-types.ts';

/** How long server types and images are cached, ms. A cluster file asks for them once per group. */
const CATALOG_MS = 20_000;

export function createDriver(options: HetznerOptions, ports: ApiPorts = {}): Driver {
  const { now } = ports.pace ?? realPace;
  const open = (signal: AbortSignal): Api => new Api(options, ports, signal);
  const types = cache<ServerType[]>(now);
  const images = cache<boolean>(now);
  return {
    name: 'hetzner',
    abilities: { userData: true, resize: true, pause: false, destroys: true, givesAddress: 'region' },
    async validate(signal, image = options.image): Promise<Problem[]> {
      const problems = [
        ...(options.token === undefined ? [{ key: 'token', ...TOKEN_REQUIRED }] : []),
        ...(options.firewall ? firewallProblems(options, RULE_LIMITS) : []),
      ];
      if (problems.length > 0) return problems;
      try {
        await requireApiReachable('Hetzner', options.api_url, process.env, signal);
        return (await images(image, () => hasImage(open(signal).look(), image))) ? [] : [unknownImage(image)];
      } catch (error) {
        return [problemOf(error, () => 'token')];
      }
    },
    async types(signal) {
      const listed = await types('', () => open(signal).look().list('server_type', ServerType));
      return machineTypes(listed, options.region, now());
    },
    create: (order, signal) => createServers(open(signal), order),
    async verifyWrite({ id }, _cluster, signal) {
      // An update without fields changes nothing.
      await open(signal)
        .look()
        .call('PUT', `servers/${encodeURIComponent(id)}`, {});
    },
    async tag({ id }, tags, _cluster, signal) {
      const api = open(signal).look();
      const server = await api.get('server', id, Server);
      // An update replaces all labels.
      await api.call('PUT', `servers/${encodeURIComponent(id)}`, { labels: { ...server?.labels, ...tags } });
    },
    async list(cluster, signal, scope) {
      const api = open(signal).look();
      const servers = await (cluster.clusterId === null
        ? withLabel(api, 'server', Server, LABELS.cluster, cluster.cluster)
        : owned(api, 'server', Server, cluster, scope));
      return servers
        .filter(({ status }) => status !== 'deleting')
        .map((one) => machineOf(one, options.ssh_user, now()));
    },
    power: async (ids, action, signal) => power(open(signal), ids, action),
    resize: async (ids, type, signal) => resize(open(signal), ids, type),
    destroy: async (ids, signal) => destroy(open(signal), ids),
  };
}

/** System images have names, and snapshots only IDs. */
async function hasImage(api: Api, image: string): Promise<boolean> {
  if (/^\d+$/.test(image)) return (await api.get('image', image, Image)) !== null;
  return (await api.list('image', Image, { name: image, include_deprecated: 'true' })).length > 0;
}

const unknownImage = (image: string): Problem => ({
  key: 'image',
  message: `Hetzner has no image '${image}'`,
  hint: cmd`belt cluster update image=${DEFAULT_IMAGE}`,
  slip: { typed: image, meant: DEFAULT_IMAGE },
});

function cache<T>(now: () => number): (key: string, load: () => Promise<T>) => Promise<T> {
  const entries = new Map<string, { readonly value: T; readonly atMs: number }>();
  return async (key, load) => {
    const known = entries.get(key);
    if (known !== undefined && now() - known.atMs < CATALOG_MS) return known.value;
    const value = await load();
    entries.set(key, { value, atMs: now() });
    return value;
  };
}
