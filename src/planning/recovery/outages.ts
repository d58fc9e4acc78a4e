/** Finds the regions and zones in which every node is unreachable. Pure. */
import { cmd, RECOVER } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import { driverIn, HOSTS_DRIVER } from '../groups/providers.ts';
import { withoutZone } from '../topology/zones.ts';
import type { PlacedNode } from './relocate-regions.ts';
import { type Problem, warning } from '../problems/problem.ts';

type Node = Pick<PlacedNode, 'name' | 'datacenter'>;

/** One unreachable node says nothing about its datacenter. */
const NODES_MIN = 2;

const regionOf = ({ datacenter }: Node): string => withoutZone(datacenter);

/**
 * Returns the nodes of each such place. It has a zone only if another zone of its region answers. belt cannot relocate
 * the operator's own servers. `withoutApi` are the nodes whose region's API has failed too.
 */
export function unreachablePlaces(
  nodes: readonly Node[],
  unreachable: ReadonlySet<string>,
  withoutApi: ReadonlySet<string> = new Set(),
): Map<string, Node[]> {
  const isDown = (members: readonly Node[]): boolean =>
    (members.length >= NODES_MIN || members.some(({ name }) => withoutApi.has(name))) &&
    members.every(({ name }) => unreachable.has(name));
  const movable = nodes.filter(({ datacenter }) => (driverIn(datacenter) ?? HOSTS_DRIVER) !== HOSTS_DRIVER);

  const places = [...Map.groupBy(movable, regionOf)].flatMap(([region, members]): [string, Node[]][] => {
    if (isDown(members)) return [[region, members]];
    return [...Map.groupBy(members, ({ datacenter }) => datacenter)].filter(([, inZone]) => isDown(inZone));
  });
  return new Map(places);
}

/** `answering` are the nodes that answer the operator, although the managers miss them. */
export function placeProblem(place: string, nodes: readonly Node[], answering: ReadonlySet<string>): Problem {
  const id = `datacenter/${place}`;
  const subject = { kind: 'datacenter', name: place };
  const range = compressNames(nodes.map(({ name }) => name));

  if (nodes.some(({ name }) => answering.has(name)))
    return warning(
      id,
      `The nodes in ${place} run, but are cut off from the managers (${range})`,
      cmd`belt network --check`,
      subject,
    );
  return warning(id, `Every node in ${place} is unreachable (${range})`, RECOVER, subject);
}
