/** Snapshots of servers. A snapshot has no name, so belt stores the name in its description. */
import { runAll } from '../../src/concurrency/run-all.ts';
import type { BeltError } from '../../src/errors.ts';
import type { ClusterTag, Machine } from '../../src/machines/machine.ts';
import {
  nameOnCloud,
  readNameOnCloud,
  type Snapshot,
  snapshotName,
  type Snapshots,
  takeSnapshots,
} from '../../src/provision/snapshots.ts';
import { Api, type ApiPorts, field } from './api.ts';
import { actionError } from './errors.ts';
import type { HetznerOptions } from './options.ts';
import { LABELS, labelsOf } from './resources.ts';
import { Action, Image, Location } from './schemas.ts';

export function createSnapshots(options: HetznerOptions, ports: ApiPorts = {}): Snapshots {
  const limit = options.concurrency;
  let locations: string[] | undefined;
  const list = async (api: Api, cluster: ClusterTag): Promise<Snapshot[]> => {
    // A snapshot can be used in every location.
    const regions = locations ?? (await api.list('location', Location)).map(({ name }) => name);
    locations = regions;
    return (await imagesOf(api, cluster)).flatMap((image) => snapshotOf(cluster, image, regions) ?? []);
  };
  return {
    async *take(cluster, machines, label, signal) {
      const api = new Api(options, ports, signal);
      const actions = new Map<string, Action>();
      const taking = {
        cloud: 'Hetzner',
        limit,
        pace: api.pace,
        list: async () => ({ found: await list(api, cluster), failures: await failuresOf(api, actions) }),
        ask: (machine: Machine) => request(api, cluster, machine, label, actions),
      };
      yield* takeSnapshots(machines, label, taking, signal);
    },
    list: async (cluster, signal) => list(new Api(options, ports, signal).look(), cluster),
    async remove(_cluster, snapshots, signal) {
      const api = new Api(options, ports, signal);
      return runAll(snapshots, ({ id }) => api.delete('image', id), { limit, signal, nameOf: ({ name }) => name });
    },
  };
}

const imagesOf = (api: Api, { clusterId }: ClusterTag): Promise<Image[]> =>
  api.list('image', Image, { type: 'snapshot', label_selector: `${LABELS.clusterId}=${clusterId}`, sort: 'id:asc' });

/** Descriptions are not unique, so a retry first looks for the result of the earlier request. */
function request(
  api: Api,
  cluster: ClusterTag,
  { id, name }: Machine,
  label: string,
  actions: Map<string, Action>,
): Promise<'asked'> {
  const description = nameOnCloud(cluster, name, label);
  const body = { type: 'snapshot', description, labels: labelsOf(cluster) };
  return api.retrying(async (attempt) => {
    const exists = attempt > 1 && (await imagesOf(api, cluster)).some((one) => one.description === description);
    if (exists) return 'asked' as const;

    const reply = await api.once('POST', `servers/${encodeURIComponent(id)}/actions/create_image`, body);
    actions.set(name, field(reply, 'action', Action));
    return 'asked' as const;
  });
}

/** Updates the machines' actions, and returns their errors. The image of a failed action can stay in `creating`. */
async function failuresOf(api: Api, actions: Map<string, Action>): Promise<Map<string, BeltError>> {
  const known = [...actions];
  const current = await api.refresh(known.map(([, action]) => action));

  const failures = new Map<string, BeltError>();
  for (const [at, [machine, former]] of known.entries()) {
    const action = current[at] ?? former;
    const error = actionError(action);
    actions.set(machine, action);
    if (error !== null) failures.set(machine, error);
  }
  return failures;
}

function snapshotOf(cluster: ClusterTag, image: Image, regions: readonly string[]): Snapshot | null {
  const named = readNameOnCloud(cluster, image.description);
  if (named === null) return null;
  return {
    name: snapshotName(named.machine, named.label),
    driver: 'hetzner',
    id: String(image.id),
    machine: named.machine,
    regions,
    status: image.status === 'available' ? 'ready' : image.status === 'creating' ? 'new' : 'error',
    sizeGb: image.image_size,
    createdAt: image.created.replace(/\+00:00$/, 'Z'),
  };
}
