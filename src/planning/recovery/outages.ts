/** Finds the regions and zones in which every node is unreachable. Pure. */
import { cmd, quoted } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import { driverIn, HOSTS_DRIVER } from '../groups/providers.ts';
import type { PlacedNode } from './relocate-regions.ts';
import { type Problem, warning } from '../problems/problem.ts';

type Node = Pick<PlacedNode, 'name' | 'datacenter'>;

/** One unreachable node says nothing about its datacenter. */
const NODES_MIN = 2;

const regionOf = ({ datacenter }: Node): string => datacenter.replace(/\/.*/, '');

function outage(place: string, nodes: readonly Node[]): Problem {
  const range = compressNames(nodes.map(({ name }) => name));
  return warning(
    `datacenter/${place}`,
    `Every node in ${place} is unreachable (${range}). If your provider has an outage there, belt swarm rebuild --create --relocate ${quoted(`${place}=REGION`)} moves them`,
    cmd`belt swarm rebuild --help`,
    { kind: 'datacenter', name: place },
  );
}

/** Reports a zone only if another zone of its region answers. belt cannot relocate the operator's own servers. */
export function datacenterOutages(nodes: readonly Node[], unreachable: ReadonlySet<string>): Problem[] {
  const isDown = (members: readonly Node[]): boolean =>
    members.length >= NODES_MIN && members.every(({ name }) => unreachable.has(name));
  const movable = nodes.filter(({ datacenter }) => (driverIn(datacenter) ?? HOSTS_DRIVER) !== HOSTS_DRIVER);

  return [...Map.groupBy(movable, regionOf)].flatMap(([region, members]) => {
    if (isDown(members)) return outage(region, members);
    const zones = [...Map.groupBy(members, ({ datacenter }) => datacenter)];
    return zones.flatMap(([zone, inZone]) => (isDown(inZone) ? outage(zone, inZone) : []));
  });
}
