/** Prints the plan and the result of a deployment. */
import { operatorAddress } from '../../planning/network/reach.ts';
import type { Deployment, StackPlan } from '../../operations/stacks/run-release.ts';
import { EXTENSION, extensionOf, mapValues, type StackFile } from '../../planning/stacks/compose.ts';
import type { Exposure } from '../../planning/stacks/exposure.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { counted } from '../../range/counted.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { Context } from '../command-context.ts';
import type { Ui } from '../output/ui.ts';
import { isBindPath } from '../../planning/volumes/copies.ts';
import { listSome } from '../../planning/volumes/messages.ts';

function describeExposure({ address, change, target }: Exposure): string {
  if (target.includes('://')) {
    const verb = change === 'stops' ? 'stops, and was redirected to' : 'redirects to';
    return `URL ${address} ${verb} ${target}`;
  }

  if (address.includes('://')) {
    const verb = { starts: 'starts on', moves: 'moves to', stops: 'stops, and was served by' }[change];
    return `URL ${address} ${verb} ${target}`;
  }

  const port = address.startsWith('any ') ? 'A port that Docker chooses' : `Port ${address}`;
  const verb = { starts: 'becomes public for', moves: 'moves to', stops: 'closes, and was published for' }[change];
  return `${port} ${verb} ${target}`;
}

export function showStackPlan(ui: Ui, { stack, sources, changes, exposure, pins, steps }: StackPlan): void {
  if (ui.json) return;
  if (sources.length > 0) ui.line(`Stack ${stack}, from ${sources.join(', ')}`);
  ui.table(changes, {
    SERVICE: ({ service }) => service,
    CHANGE: ({ change }) => change,
    DETAILS: ({ details }) => details.join(', '),
  });
  const waves = steps.filter((step) => step.do === 'deploy').map(({ on }) => on.join(', '));
  for (const { on, why } of steps.filter((step) => step.do === 'setup')) ui.line(`First, on ${on.join(', ')}: ${why}`);
  for (const { on, why } of steps.filter((step) => step.do === 'suspend')) ui.line(`First, ${why}: ${on.join(', ')}`);
  if (waves.length > 1) ui.line(`Order: ${waves.join(' → ')}`);
  for (const { volume, node } of pins)
    ui.line(`${isBindPath(volume) ? 'Bind mount' : 'Volume'} ${volume} is pinned to ${node}`);
  for (const one of exposure) ui.line(describeExposure(one));
}

function summaryOf({ stack, release, isNew, changes, unbuilt }: Deployment): string {
  if (isNew || changes.some(({ change }) => change !== 'unchanged'))
    return `Deployed release ${release} of stack ${stack}`;
  if (unbuilt.length === 0) return `Stack ${stack} is up to date (release ${release})`;
  return `Stack ${stack} is unchanged (release ${release}), but ${unbuilt.join(', ')} ${unbuilt.length > 1 ? 'were' : 'was'} not rebuilt`;
}

function healthOf({ changes, domains = [] }: Deployment): string {
  const services = counted(changes.filter(({ change }) => change !== 'remove').length, 'service');
  const failing = domains.filter(({ status }) => status !== 'healthy' && status !== 'stopped').length;
  if (failing === 0) return `${services} healthy`;
  return `${services} running, but ${counted(failing, 'URL')} ${failing === 1 ? 'has' : 'have'} a problem`;
}

export function showDeployment(ctx: Context, deployment: Deployment): void {
  const { release, ports } = deployment;
  ctx.ui.report(deployment, (ui) => {
    if (release === null) return ui.line('Nothing was changed (--dry-run).');
    ui.line(`${summaryOf(deployment)}: ${healthOf(deployment)}`);
    const { files, state } = ctx.cluster();
    const manager = agentCache(files).managers[0]?.name ?? '';
    for (const { service, port, protocol, mode, nodes = [manager] } of ports) {
      const hosts = nodes
        .flatMap((name) => state.machines[name] ?? [])
        .flatMap((machine) => operatorAddress(machine) ?? []);
      const addresses = listSome(hosts.map((host) => `${joinHostPort(host, port)}/${protocol}`));
      const where = mode === 'host' ? 'the nodes that run it' : 'any node';
      const limit = mode !== 'host' && hosts.some((host) => host.includes(':')) ? ' (answers only over IPv4)' : '';
      ui.line(`  ${service}: ${addresses || `port ${port}/${protocol} on ${where}`}${limit}`);
    }
    for (const { url, status } of deployment.domains ?? []) ui.line(status === 'healthy' ? url : `${url} (${status})`);
  });
}

const isEmpty = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && Object.values(value).every(isEmpty);

/** The stack file without the empty lists and mappings that belt adds to services. */
export function withoutEmpty(file: StackFile): object {
  const clean = (fields: Record<string, unknown>, kept: readonly string[] = []): Record<string, unknown> =>
    Object.fromEntries(Object.entries(fields).filter(([key, value]) => kept.includes(key) || !isEmpty(value)));
  const services = mapValues(file.services, (service) =>
    clean({ ...service, deploy: clean(service.deploy), [EXTENSION]: clean(extensionOf(service)) }, [
      'networks',
      'command',
      'entrypoint',
    ]),
  );
  return clean({
    ...file,
    services,
    networks: mapValues(file.networks, (one) => clean(one)),
    volumes: mapValues(file.volumes, (one) => clean(one)),
  });
}
