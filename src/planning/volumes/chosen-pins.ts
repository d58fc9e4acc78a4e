/** The warnings about pin labels that an operator sets by hand. Pure. */
import { cmd } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import { describeData, isBindPath } from './copies.ts';
import { currentHome, hasData, servicesUsing, type VolumeView } from './locate.ts';
import { pinLabel, requiresPin } from './pin-label.ts';
import { labelCommand } from './rules.ts';

/** Reports the `labels` that match no data, and the services that cannot start on `node` with these labels alone. */
export function pinWarnings(node: string, labels: readonly string[], view: VolumeView): string[] {
  const names = [...view.record.keys()];
  const chosen = names.filter((name) => labels.includes(pinLabel(name)));
  const warnings = labels
    .filter((label) => !chosen.some((name) => pinLabel(name) === label))
    .map((label) => `The label ${label} matches no existing data, so it only affects later deployments.`);

  const isElsewhere = (name: string): boolean => !chosen.includes(name) && currentHome(name, view)?.name !== node;
  for (const service of new Set(chosen.flatMap((name) => servicesUsing(name, view.workload))))
    for (const name of names.filter((one) => requiresPin(service, one) && isElsewhere(one)))
      warnings.push(
        `Service ${service.name} stays stopped until ${describeData(name)} is on ${node} too. ${remedy(name, node, view)}`,
      );
  return warnings;
}

function remedy(name: string, node: string, { hosts }: VolumeView): string {
  if (hosts.some((host) => host.name === node && hasData(host, name)))
    return `To use the matching copy there, run ${formatCommand(labelCommand(node, name))} before any other change.`;
  if (isBindPath(name)) return 'Restore it there.';
  return `Run ${formatCommand(cmd`belt volume move ${name} ${node}`)}.`;
}
