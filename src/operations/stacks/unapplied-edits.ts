/** Reports the parts of a stack file that a deployment would not apply. */
import * as v from 'valibot';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import { mountsOf } from '../../planning/stacks/anonymous.ts';
import { extensionOf, type Findings, type StackFile } from '../../planning/stacks/compose.ts';
import type { ServiceChange } from '../../planning/stacks/diff.ts';
import { type LiveNetwork, LiveVolume, networkFindings, volumeChanges } from '../../planning/stacks/immutable.ts';
import { DEFINITION_LABEL, EXTRAS_LABEL, type LiveService, shortName } from '../../planning/stacks/live.ts';
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readNodeNames } from '../../swarm/stacks/read-stack.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { ReleaseRequest } from './release-request.ts';

interface Deployed {
  readonly services: readonly LiveService[];
  readonly networks: readonly LiveNetwork[];
}

/** Warns, or throws `refused`. A rollback only warns, because its file cannot be edited. */
export async function checkUnapplied(
  ws: Workspace,
  swarm: Swarm,
  { stack, file, isRollback }: ReleaseRequest,
  changes: readonly ServiceChange[],
  { services, networks }: Deployed,
): Promise<void> {
  const all = [networkFindings(file, networks), await volumeFindings(ws, swarm, file, changes, services)];
  const refusals = all.flatMap((one) => one.refusals);
  if (refusals.length > 0 && !isRollback)
    throw new BeltError('refused', `Cannot deploy stack ${stack}:${refusals.map((one) => `\n  ${one}`).join('')}`, {
      hint: {
        commands: [cmd`belt stack config --help`],
        text: 'Rename it in the file, or undo the edit. No service was changed.',
      },
    });
  const warnings = [...refusals, ...all.flatMap((one) => one.warnings)];
  for (const { Spec } of services) {
    const { change, details = [] } = changes.find(({ service }) => service === shortName(Spec)) ?? {};
    const extras = Object.keys(extensionOf(file.services[shortName(Spec)]).extras ?? {});
    if (
      change === 'unchanged' &&
      extras.length > 0 &&
      DEFINITION_LABEL in Spec.Labels &&
      !(EXTRAS_LABEL in Spec.Labels)
    )
      warnings.push(
        `Service ${Spec.Name} was deployed by an earlier belt, which did not fully apply ${extras.join(', ')}. The service's next change applies it.`,
      );
    if (
      details.every((one) => /^(deploy\.|replicas)/.test(one)) &&
      details.some((one) => /preferences|max_replicas/.test(one))
    )
      warnings.push(
        `Swarm moves no running task for the new placement of ${Spec.Name}. Run: belt service restart ${Spec.Name}`,
      );
  }
  for (const warning of warnings) ws.tell('stack_warning', warning);
}

/** Docker uses a volume's options only when it creates the volume on a node. */
async function volumeFindings(
  ws: Workspace,
  swarm: Swarm,
  file: StackFile,
  changes: readonly ServiceChange[],
  services: readonly LiveService[],
): Promise<Findings> {
  const findings: Findings = { warnings: [], refusals: [] };
  const mounts = services.flatMap(({ Spec }) => mountsOf(Spec));
  const used = changes.flatMap(({ service, change }) =>
    change === 'unchanged' ? [] : (file.services[service]?.volumes ?? []),
  );
  for (const [key, wanted] of Object.entries(file.volumes)) {
    const { name = key } = wanted;
    if (wanted['external'] === true || !used.some(({ source }) => source === key)) continue;
    const mount = mounts.find(({ Source }) => Source === name);
    const { DriverConfig, Labels } = mount?.VolumeOptions ?? {};
    const edited = volumeChanges(wanted, {
      Driver: DriverConfig?.Name || 'local',
      Options: DriverConfig?.Options ?? {},
      Labels: Labels ?? {},
    });
    if (edited.length === 0) continue;
    const { names, down } = await readNodeNames(swarm);
    const inspect = async (node: string): Promise<string[]> =>
      volumeChanges(
        wanted,
        v.parse(
          LiveVolume,
          await swarm.engineOn(swarm.endpoint(node), { method: 'GET', path: `/volumes/${encodeURIComponent(name)}` }),
        ),
      );
    const nodes = [...names].flatMap(([id, node]) => (down.has(id) ? [] : node));
    const outcomes = await runAll(nodes, inspect, { limit: 50, signal: ws.signal, nameOf: (node) => node });
    const differing = outcomes.flatMap((one) => (one.ok && one.value.length > 0 ? one : []));
    const keys = [...new Set(differing.flatMap(({ value }) => value))];
    const advice =
      'and Docker cannot change a volume. A volume with a new name gets the new settings, but not the data.';
    if (keys.length > 0)
      findings[keys.some((one) => one.startsWith('driver')) ? 'refusals' : 'warnings'].push(
        `Volume ${name} on ${compressNames(differing.map((one) => one.name))} differs from the file in ${keys.join(', ')}, ${advice}`,
      );
    else if (mount !== undefined && !outcomes.some(({ ok }) => ok))
      findings.warnings.push(`Volume ${name} changes in ${edited.join(', ')}, ${advice}`);
  }
  return findings;
}
