/** Checks a release against what else runs on the nodes. */
import { pollUntil } from '../../concurrency/poll.ts';
import {
  externalNetworkClaims,
  networkClaims,
  newServiceClaims,
  type OwnedClaim,
  serviceClaims,
} from '../../planning/servers/claims.ts';
import {
  conflictRefusal,
  describeConflicts,
  isObstacle,
  type NodeConflict,
  overrideOf,
} from '../../planning/servers/verdict.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { describeUnchecked, findServerConflicts, type ServerReport } from '../servers/find-conflicts.ts';
import { withPathUsers } from '../servers/path-users.ts';
import type { PlannedRelease } from './plan-release.ts';

/** Docker keeps listening on the port of a removed service until its tasks have stopped. */
const RELEASING = { forMs: 15_000, everyMs: 1_000 } as const;

/** What the release takes that the stack does not have yet. A service that already has a port or volume keeps it. */
function claimsOf({ request: { file }, rendered, before, networks }: PlannedRelease): OwnedClaim[] {
  const wanted = [...rendered.services.values()].map(({ spec }) => spec);
  const deployed = before.services.map(({ Spec }) => Spec);
  const created = rendered.networks.filter(({ Name }) => !networks.some((network) => network.Name === Name));

  const isNew = (service: string): boolean =>
    !deployed.some(({ Name }) => Name === rendered.services.get(service)?.spec.Name);
  const joined = [...rendered.services.keys()]
    .filter(isNew)
    .flatMap((name) => Object.keys(file.services[name]?.networks ?? {}));
  const external = Object.entries(file.networks)
    .filter(([key, network]) => network['external'] === true && joined.includes(key))
    .map(([key, { name = key }]) => name);

  return [...newServiceClaims(wanted, deployed), ...created.flatMap(networkClaims), ...externalNetworkClaims(external)];
}

/** Throws `refused` with every conflict that no flag overrides. A node that does not answer only causes a warning. */
export async function checkServers(
  ws: Workspace,
  swarm: Swarm,
  planned: PlannedRelease,
  { allowConflicts }: { readonly allowConflicts: boolean },
): Promise<void> {
  const { request, data, before, takeover } = planned;
  const claims = claimsOf(planned);
  const published = serviceClaims(before.services.map(({ Spec }) => Spec)).map(({ name }) => name);

  const isReplaced = ({ node, holder }: NodeConflict): boolean =>
    node === takeover?.node && holder.project === request.stack;
  const observe = async (): Promise<ServerReport> => {
    const report = await findServerConflicts(ws, swarm, claims, { pins: data.pins });
    const conflicts = report.conflicts.filter((one) => isObstacle(one, request.stack, published) && !isReplaced(one));
    return { ...report, conflicts };
  };
  const isFinal = ({ conflicts }: ServerReport): boolean =>
    conflicts.length === 0 || conflicts.some(({ holder }) => holder.kind !== 'docker' || holder.name === '');
  const report = await withPathUsers(ws, swarm, await pollUntil(observe, isFinal, RELEASING, ws.signal));

  const given = { '--allow-conflicts': allowConflicts, '--allow-data-loss': ws.choice.allowDataLoss === true };
  const isAllowed = (conflict: NodeConflict): boolean => {
    const flag = overrideOf(conflict);
    return flag !== null && given[flag];
  };
  const refused = report.conflicts.filter((one) => !isAllowed(one));
  if (refused.length > 0) throw conflictRefusal(request.stack, refused);

  for (const warning of [...describeConflicts(report.conflicts), describeUnchecked(report.unchecked)])
    if (warning !== null) ws.tell('stack_warning', warning);
}
