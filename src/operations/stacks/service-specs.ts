/** The specifications that Docker gets for the services of a stack file. */
import { keptVolume, withKeptMounts } from '../../planning/stacks/anonymous.ts';
import { extensionOf, pick, type StackFile, unescaped } from '../../planning/stacks/compose.ts';
import { completeSpec, withConstraints, withSharedData } from '../../planning/stacks/specification.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type RenderedService, type RenderedStack, registryLogins, renderStack } from './render-stack.ts';
import { withKeepaliveIfFree } from '../../planning/stacks/keepalive.ts';
import type { LiveService } from '../../planning/stacks/live.ts';
import { withDiskMounts } from '../../planning/stacks/disks.ts';

/** Adds TCP keepalives to the services that belt defines, where that restarts no additional task. */
export function withKeepalives(rendered: RenderedStack, file: StackFile, live: readonly LiveService[]): RenderedStack {
  const services = [...rendered.services].map(([name, service]) => {
    if (extensionOf(file.services[name]).spec !== undefined) return [name, service] as const;
    const deployed = live.find(({ Spec }) => Spec.Name === service.spec.Name)?.Spec;
    return [name, { ...service, spec: withKeepaliveIfFree(service.spec, deployed) }] as const;
  });
  return { ...rendered, services: new Map(services) };
}

/** Changes nothing in the cluster. Throws `failed` if Docker's client rejects the file. */
export async function serviceSpecs(
  ws: WorkspaceView,
  stack: string,
  whole: StackFile,
  names: readonly string[],
  disks: ReadonlyMap<string, number> = new Map(),
): Promise<RenderedStack> {
  const file = withSharedData(whole, stack);
  const stored = names.flatMap((name) => extensionOf(file.services[name]).spec?.TaskTemplate.ContainerSpec.Image ?? []);
  const others = names.filter((name) => extensionOf(file.services[name]).spec === undefined);
  const [rendered, logins] = await Promise.all([
    renderStack(ws, stack, { ...file, services: pick(file.services, others) as StackFile['services'] }),
    registryLogins(ws, stored),
  ]);
  const services = new Map<string, RenderedService>();
  for (const [name, service] of Object.entries(file.services)) {
    const [own, { spec }] = [rendered.services.get(name), extensionOf(service)];
    if (own !== undefined) services.set(name, { ...own, spec: completeSpec(own.spec, service) });
    if (spec === undefined || !names.includes(name)) continue;
    const kept = service.volumes.flatMap(({ source, target }) =>
      source === keptVolume(spec.Name, unescaped(target)) ? unescaped(target) : [],
    );
    services.set(name, {
      spec: withConstraints(withKeptMounts(spec, kept), service.deploy.placement?.constraints ?? []),
      login: logins.get(spec.TaskTemplate.ContainerSpec.Image),
    });
  }

  for (const [name, one] of services) services.set(name, { ...one, spec: withDiskMounts(one.spec, disks) });
  return { services, networks: rendered.networks };
}
