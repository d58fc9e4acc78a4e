/** Completes the specification that Docker's client makes of a service with what stack files cannot express. Pure. */
import {
  isCronjob,
  NO_RETRY,
  SCHEDULE_LABEL,
  scheduleStateOf,
  withCompletions,
  withScheduleState,
} from '../docker/jobs.ts';
import type { ApiMount, ApiSpec } from '../docker/objects.ts';
import { type Extras, extensionOf, mapValues, type StackFile, type StackService, unescaped } from './compose.ts';
import { EXTRAS_LABEL, type LiveSpec } from './live.ts';
import { withLiveReplicas } from '../autoscaling/labels.ts';
import { withRouting } from './routed.ts';
import { BeltError } from '../../errors.ts';
import { dependsOnService } from '../volumes/copied-mounts.ts';
import { firstTaskSource } from './pins.ts';

type Container = LiveSpec['TaskTemplate']['ContainerSpec'];

export const withContainer = (spec: LiveSpec, fields: Partial<Container>): LiveSpec => ({
  ...spec,
  TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, ...fields } as Container },
});

export function withConstraints<S extends ApiSpec>(spec: S, more: readonly string[]): S {
  const { Placement } = spec.TaskTemplate;
  const Constraints = [...new Set([...(Placement?.Constraints ?? []), ...more])];
  return more.length === 0
    ? spec
    : { ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement: { ...Placement, Constraints } } };
}

/** Gives each `pre_start` step the volumes and pins of its service. Throws `config` if that data cannot be named. */
export function withSharedData(file: StackFile, stack: string): StackFile {
  const volumes = { ...file.volumes };
  const services = mapValues(file.services, (service) => {
    const { owner: name = '' } = extensionOf(service);
    const owner = file.services[name];
    if (owner === undefined) return service;

    const mounts = owner.volumes.map((mount) => {
      const { type, source = '' } = mount;
      const declared = type === 'volume' ? file.volumes[source] : undefined;
      const template = declared?.name ?? source;
      const resolved = firstTaskSource(stack, name, owner, template);
      if (dependsOnService(resolved))
        throw new BeltError('config', `Service ${name} cannot have a pre_start step, because it mounts ${template}`, {
          hint: 'Use only .Service.Name, .Service.Labels and .Task.Slot in that name.',
        });
      if (resolved === template) return mount;
      if (declared === undefined) return { ...mount, source: resolved };

      volumes[`${source}.${name}`] = { ...declared, name: resolved };
      return { ...mount, source: `${source}.${name}` };
    });
    const placement = { constraints: owner.deploy.placement?.constraints ?? [] };
    return { ...service, volumes: mounts, deploy: { ...service.deploy, placement } };
  });
  return { ...file, services, volumes };
}

/** Protects text in double braces from Swarm, unless it is one of Swarm's templates or is escaped already. */
export function escapeTemplates(text: string): string {
  const isTemplate = /\{\{([^{}]*(?<!\w)\.(Service|Node|Task)\b|-?\s*(print[fl]?n? )?("[^"]*"|`[^`]*`)\s*-?\}\})/.test(
    text,
  );
  return text.replaceAll(isTemplate ? /(?<!["`])\{\{(?=\s*(?!end\b|else\b)\w+\s*\}\})/g : /\{\{/g, '{{"{{"}}');
}

function escapeMount({ VolumeOptions: options, ...mount }: ApiMount): ApiMount {
  const { Labels, DriverConfig } = options ?? {};
  return {
    ...mount,
    ...(mount.Source && { Source: escapeTemplates(mount.Source) }),
    ...(mount.Target && { Target: escapeTemplates(mount.Target) }),
    ...(options && {
      VolumeOptions: {
        ...options,
        ...(Labels && { Labels: mapValues(Labels, escapeTemplates) }),
        ...(DriverConfig?.Options && {
          DriverConfig: { ...DriverConfig, Options: mapValues(DriverConfig.Options, escapeTemplates) },
        }),
      },
    }),
  };
}

const NANOSECONDS: Readonly<Record<string, number>> = { h: 3600e9, m: 60e9, s: 1e9, ms: 1e6, µs: 1e3, ns: 1 };
const nanoseconds = (duration: string): number =>
  [...duration.matchAll(/([\d.]+)([^\d.]+)/g)].reduce(
    (sum, [, amount, unit = '']) => sum + Math.round(Number(amount) * (NANOSECONDS[unit] ?? 0)),
    0,
  );

function extraFields(container: Container, extras: Extras): Partial<Container> {
  const mounts = (container.Mounts ?? []).map((mount): ApiMount => {
    const target = mount.Target ?? '';
    const [Mode, Subpath] = [extras['volumes.tmpfs.mode']?.[target], extras['volumes.volume.subpath']?.[target]];
    return {
      ...mount,
      ...(extras.tmpfs?.includes(target) && { ReadOnly: true }),
      ...(Mode !== undefined && { TmpfsOptions: { ...(mount['TmpfsOptions'] as object), Mode } }),
      ...(Subpath !== undefined && { VolumeOptions: { ...mount.VolumeOptions, Subpath: unescaped(Subpath) } }),
    };
  });
  const covers = (extras['directory mounts'] ?? []).map((target) => ({
    Type: 'tmpfs',
    Target: unescaped(target),
    ReadOnly: true,
    TmpfsOptions: { Mode: 0o755 },
  }));
  const interval = extras['healthcheck.start_interval'];
  return {
    ...(mounts.length + covers.length > 0 && { Mounts: [...mounts, ...covers].map(escapeMount) }),
    ...(Array.isArray(container['Env']) && { Env: container['Env'].map(escapeTemplates) }),
    ...(extras.entrypoint && { Command: container['Args'], Args: undefined }),
    ...(extras.security_opt && { Privileges: { ...(container['Privileges'] as object), NoNewPrivileges: true } }),
    ...(extras.group_add && { Groups: extras.group_add }),
    ...(extras.oom_score_adj && { OomScoreAdj: extras.oom_score_adj }),
    ...(extras.dns_opt && { DNSConfig: { ...(container['DNSConfig'] as object), Options: extras.dns_opt } }),
    ...(interval && { Healthcheck: { ...(container['Healthcheck'] as object), StartInterval: nanoseconds(interval) } }),
  };
}

/** Adds the service's extra settings, and its resolved image with the platforms that can run it. */
export function completeSpec(rendered: LiveSpec, service: StackService): LiveSpec {
  const { extras = {}, digest, resolved } = extensionOf(service);
  const spec = withContainer(withRouting(rendered), {
    ...extraFields(rendered.TaskTemplate.ContainerSpec, extras),
    ...(resolved?.reference.includes('@') && { Image: resolved.reference }),
  });
  const Platforms = (resolved?.platforms ?? []).map((platform) => {
    const [OS, Architecture] = platform.split('/');
    return { OS, Architecture };
  });
  return {
    ...spec,
    Labels: { ...spec.Labels, ...(digest !== undefined && { [EXTRAS_LABEL]: digest }) },
    TaskTemplate: {
      ...spec.TaskTemplate,
      ...(Platforms.length > 0 && { Placement: { ...spec.TaskTemplate.Placement, Platforms } }),
    },
  };
}

/** A job that gets one attempt, unless it asks for more. A server's health check in its image would stop it halfway. */
export function asSingleRun(job: LiveSpec): LiveSpec {
  const spec = withContainer(job, { Healthcheck: { Test: ['NONE'] } });
  const policy = spec.TaskTemplate.RestartPolicy;
  return policy != null && policy.Condition !== 'none'
    ? spec
    : { ...spec, TaskTemplate: { ...spec.TaskTemplate, RestartPolicy: NO_RETRY } };
}

/** Carries over what belongs to the deployed service rather than to its definition. `now` is in ms since 1970. */
export function succeeding(wanted: LiveSpec, live: ApiSpec | null, now: number): LiveSpec {
  const ForceUpdate = live?.TaskTemplate.ForceUpdate ?? 0;
  const spec = { ...withLiveReplicas(wanted, live), TaskTemplate: { ...wanted.TaskTemplate, ForceUpdate } };
  const schedule = spec.Labels[SCHEDULE_LABEL];
  if (schedule === undefined || isCronjob(spec.Labels)) return spec;
  const state = (live && scheduleStateOf(live)) ?? { after: now };
  const after =
    live?.Labels[SCHEDULE_LABEL] === schedule || state.startedAt !== undefined
      ? state.after
      : Math.max(state.after, now);
  return withScheduleState(withCompletions(spec, 0), { ...state, after });
}
