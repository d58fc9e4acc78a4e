/** Finds the edits that Docker would accept without applying them. Pure. */
import * as v from 'valibot';

import { STACK_LABEL } from '../docker/objects.ts';
import type { DockerNode } from '../tasks/workload.ts';
import { extensionOf, type Findings, mapValues, type StackFile, unescaped } from './compose.ts';
import { MESH_OVERLAY_MTU, MTU_OPTION } from './convert.ts';
import { canonical } from './live.ts';
import { settingAt } from './settings.ts';
import { keyIn } from '../disks/keys.ts';

const Strings = v.nullish(v.record(v.string(), v.string()), {});

export const LiveNetwork = v.object({
  Id: v.string(),
  Name: v.string(),
  Driver: v.optional(v.string(), ''),
  Internal: v.optional(v.boolean(), false),
  Attachable: v.optional(v.boolean(), false),
  Options: Strings,
  Labels: Strings,
  IPAM: v.nullish(
    v.object({
      Driver: v.optional(v.string()),
      Config: v.nullish(v.array(v.object({ Subnet: v.optional(v.string()) })), []),
    }),
    {},
  ),
});
export type LiveNetwork = v.InferOutput<typeof LiveNetwork>;

export const LiveVolume = v.object({ Driver: v.string(), Options: Strings, Labels: Strings });

/** What Docker adds by itself. */
const ASSIGNED = [
  STACK_LABEL,
  'com.docker.network.driver.overlay.vxlanid_list',
  'com.docker.network.enable_ipv4',
  'com.docker.network.enable_ipv6',
];

function changedKeys(prefix: string, declared: unknown, live: Readonly<Record<string, string>>): string[] {
  const wanted = mapValues((declared ?? {}) as Record<string, unknown>, (value) => unescaped(String(value)));
  return Object.keys({ ...wanted, ...live })
    .filter((key) => !ASSIGNED.includes(key) && !key.startsWith('com.docker.compose.'))
    .filter((key) => wanted[key] !== live[key] && !wanted[key]?.includes('{{'))
    .map((key) => `${prefix}.${key}`);
}

/** A network that would stay less protected than the file says is refused. Other differences warn. */
export function networkFindings({ networks }: StackFile, live: readonly LiveNetwork[]): Findings {
  const findings: Findings = { warnings: [], refusals: [] };
  for (const [key, wanted] of Object.entries(networks)) {
    const network = live.find(({ Name }) => Name === wanted.name);
    if (network === undefined || wanted['external'] === true) continue;
    const ipam = (wanted['ipam'] ?? {}) as { driver?: string; config?: { subnet?: string }[] };
    const subnets = ipam.config?.flatMap(({ subnet }) => subnet ?? []).toSorted() ?? [];
    const differs = {
      driver: wanted['driver'] !== network.Driver,
      internal: (wanted['internal'] === true) !== network.Internal,
      attachable: (wanted['attachable'] === true) !== network.Attachable,
      'ipam.driver': ipam.driver !== undefined && ipam.driver !== network.IPAM.Driver,
      'ipam.config':
        subnets.length > 0 &&
        canonical(subnets) !== canonical(network.IPAM.Config.map(({ Subnet }) => Subnet).toSorted()),
    };
    // belt sets this MTU by itself on servers that may move to the mesh.
    const hasMeshMtu = network.Options[MTU_OPTION] === String(MESH_OVERLAY_MTU);
    const options = { ...(hasMeshMtu && { [MTU_OPTION]: MESH_OVERLAY_MTU }), ...(wanted['driver_opts'] as object) };
    const keys = [
      ...Object.entries(differs).flatMap(([setting, isChanged]) => (isChanged ? setting : [])),
      ...changedKeys('driver_opts', options, network.Options),
      ...changedKeys('labels', wanted['labels'], network.Labels),
    ];
    const isExposed =
      (differs.internal && !network.Internal) ||
      (keys.includes('driver_opts.encrypted') && !('encrypted' in network.Options));
    // belt adds the MTU itself, so after a migration to the mesh the user finds no such key in the file.
    const lacksOnlyMtu = keys.join() === `driver_opts.${MTU_OPTION}` && !(MTU_OPTION in network.Options);
    if (lacksOnlyMtu)
      findings.warnings.push(
        `Network ${network.Name} has Docker's default MTU, so large packets may be fragmented. Docker cannot change a network. To replace it, set networks.${key}.name in the file to a new name.`,
      );
    else if (keys.length > 0)
      findings[isExposed ? 'refusals' : 'warnings'].push(
        `Network ${network.Name} differs from the file in ${keys.join(', ')}, and Docker cannot change a network. Give it a new name to apply the change.`,
      );
  }
  return findings;
}

/** The keys in which an existing volume differs from its declaration. belt itself defines the volume of a disk. */
export function volumeChanges(wanted: StackFile['volumes'][string], live: v.InferOutput<typeof LiveVolume>): string[] {
  const { driver = 'local', driver_opts: options, labels } = wanted;
  const drivers = driver === live.Driver.replace(/:latest$/, '') || driver === live.Driver ? [] : ['driver'];
  const isDisk = (given: unknown): boolean => keyIn(given as Record<string, unknown> | undefined) !== undefined;

  return [
    ...drivers,
    ...changedKeys('driver_opts', isDisk(options) ? {} : options, isDisk(live.Options) ? {} : live.Options),
    ...(isDisk(options) || isDisk(live.Options) ? [] : changedKeys('labels', labels, live.Labels)),
  ];
}

const isOlder = (version: string, than: string): boolean => version.localeCompare(than, 'en', { numeric: true }) < 0;

/** Without these, a service would get the whole volume, or could gain privileges. */
const PROTECTIVE = ['volumes.volume.subpath', 'security_opt'];

/** An engine drops the fields that it does not know. */
export function engineFindings({ services }: StackFile, nodes: readonly DockerNode[]): Findings {
  const findings: Findings = { warnings: [], refusals: [] };
  for (const [name, service] of Object.entries(services))
    for (const key of Object.keys(extensionOf(service).extras ?? {})) {
      const engine = settingAt(`services.${key}`)?.engine;
      const old = engine && nodes.find(({ engineVersion }) => engineVersion && isOlder(engineVersion, engine));
      if (old)
        findings[PROTECTIVE.includes(key) ? 'refusals' : 'warnings'].push(
          `Service ${name}: ${key} requires Docker Engine ${engine}, but ${old.hostname} runs ${old.engineVersion}.`,
        );
    }
  return findings;
}
