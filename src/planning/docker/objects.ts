/**
 * Swarm's nodes, services and tasks as the Engine API reports them. A service's specification keeps its unknown fields
 * and gets no defaults in its task template, because belt compares it and sends it back. Pure.
 */
import * as v from 'valibot';

/** The label by which Docker's own stack commands find a stack's resources. */
export const STACK_LABEL = 'com.docker.stack.namespace';

const text = v.optional(v.string(), '');
const count = v.optional(v.number(), 0);
const word = v.optional(v.string());
const Strings = v.record(v.string(), v.string());
const Iteration = v.optional(v.object({ Index: count }));
const Amount = v.looseObject({ NanoCPUs: v.optional(v.number()), MemoryBytes: v.optional(v.number()) });
const Platform = v.looseObject({ Architecture: word, OS: word });

export const ApiNode = v.object({
  ID: v.string(),
  UpdatedAt: text,
  Spec: v.object({
    Role: v.string(),
    Availability: v.picklist(['active', 'pause', 'drain']),
    Labels: v.nullish(Strings),
  }),
  Description: v.nullish(
    v.object({
      Hostname: text,
      Platform: v.optional(Platform),
      Resources: v.optional(Amount),
      Engine: v.nullish(v.object({ EngineVersion: text, Labels: v.nullish(Strings) })),
    }),
  ),
  Status: v.object({ State: text, Addr: text }),
  ManagerStatus: v.nullish(v.object({ Addr: text, Reachability: text, Leader: v.optional(v.boolean(), false) })),
});
export type ApiNode = v.InferOutput<typeof ApiNode>;

const ApiMount = v.looseObject({
  Type: word,
  Source: word,
  Target: word,
  ReadOnly: v.optional(v.boolean()),
  VolumeOptions: v.nullish(
    v.looseObject({
      Labels: v.nullish(Strings),
      DriverConfig: v.nullish(v.looseObject({ Name: word, Options: v.nullish(Strings) })),
    }),
  ),
});
export type ApiMount = v.InferOutput<typeof ApiMount>;

const Container = v.looseObject({ Image: text, Labels: v.nullish(Strings), Mounts: v.nullish(v.array(ApiMount)) });

/** Plugin services have no container. */
const TaskTemplate = v.looseObject({
  ContainerSpec: v.optional(Container),
  ForceUpdate: v.optional(v.number()),
  Networks: v.nullish(v.array(v.looseObject({ Target: word }))),
  Placement: v.nullish(
    v.looseObject({
      Constraints: v.nullish(v.array(v.string())),
      MaxReplicas: v.optional(v.number()),
      Platforms: v.nullish(v.array(Platform)),
    }),
  ),
  Resources: v.nullish(v.looseObject({ Limits: v.nullish(Amount), Reservations: v.nullish(Amount) })),
  RestartPolicy: v.nullish(v.looseObject({ Condition: word })),
});

export const ApiSpec = v.looseObject({
  Name: v.string(),
  Labels: v.nullish(Strings, {}),
  Mode: v.looseObject({
    Replicated: v.optional(v.looseObject({ Replicas: v.optional(v.number(), 1) })),
    ReplicatedJob: v.optional(v.looseObject({ TotalCompletions: v.optional(v.number(), 1) })),
  }),
  TaskTemplate: v.optional(TaskTemplate, {}),
});
export type ApiSpec = v.InferOutput<typeof ApiSpec>;

/** The specification of a service that runs containers. */
export const ContainerServiceSpec = v.looseObject({
  ...ApiSpec.entries,
  TaskTemplate: v.looseObject({ ...TaskTemplate.entries, ContainerSpec: Container }),
});

const Ports = v.nullish(
  v.array(
    v.object({
      Protocol: text,
      TargetPort: count,
      PublishedPort: v.optional(v.number()),
      PublishMode: v.optional(v.string(), 'ingress'),
    }),
  ),
  [],
);

export const ApiService = v.object({
  ID: v.string(),
  Version: v.optional(v.object({ Index: count }), {}),
  CreatedAt: v.optional(v.string()),
  UpdatedAt: v.optional(v.string()),
  Spec: ApiSpec,
  PreviousSpec: v.nullish(v.object({ TaskTemplate })),
  Endpoint: v.nullish(
    v.object({
      Spec: v.nullish(v.object({ Ports })),
      Ports,
      VirtualIPs: v.nullish(v.array(v.object({ NetworkID: text }))),
    }),
    {},
  ),
  UpdateStatus: v.nullish(v.object({ State: text })),
  JobStatus: v.nullish(v.object({ JobIteration: Iteration })),
  /** Only in a list that was requested with `status=true`. */
  ServiceStatus: v.nullish(v.object({ RunningTasks: count, DesiredTasks: count, CompletedTasks: count })),
});
export type ApiService = v.InferOutput<typeof ApiService>;

/** Leaves out the task's specification, which is large and contains its environment. */
export const ApiTask = v.object({
  ID: text,
  CreatedAt: v.optional(v.string()),
  ServiceID: text,
  NodeID: text,
  Slot: v.optional(v.number()),
  DesiredState: text,
  JobIteration: Iteration,
  Status: v.object({
    State: text,
    Timestamp: text,
    Err: text,
    ContainerStatus: v.nullish(v.object({ ContainerID: text, ExitCode: v.optional(v.number()) })),
  }),
});
export type ApiTask = v.InferOutput<typeof ApiTask>;

const MODES = {
  Replicated: 'replicated',
  Global: 'global',
  ReplicatedJob: 'replicated-job',
  GlobalJob: 'global-job',
} as const;
export type ServiceMode = (typeof MODES)[keyof typeof MODES];

export function modeOf({ Mode }: ApiSpec): ServiceMode {
  return Object.entries(MODES).find(([key]) => Mode[key] != null)?.[1] ?? 'replicated';
}

export const isJob = (spec: ApiSpec): boolean => modeOf(spec).endsWith('-job');

/** A path with a filter in Docker's format. */
export function filtered(path: string, filters: Readonly<Record<string, readonly string[]>>): string {
  return `${path}${path.includes('?') ? '&' : '?'}filters=${encodeURIComponent(JSON.stringify(filters))}`;
}
