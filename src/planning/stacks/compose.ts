/** The output of `docker compose config --format json`, and the stack file that belt makes of it. Pure. */
import * as v from 'valibot';

import { ContainerServiceSpec } from '../docker/objects.ts';

const Labels = v.optional(v.record(v.string(), v.string()), {});
const Fields = v.record(v.string(), v.unknown());
const Amount = v.union([v.string(), v.number()]);

const Mount = v.looseObject({
  type: v.string(),
  source: v.optional(v.string()),
  target: v.string(),
  read_only: v.optional(v.boolean()),
  volume: v.optional(Fields),
  bind: v.optional(Fields),
  tmpfs: v.optional(Fields),
});
export type Mount = v.InferOutput<typeof Mount>;

const Port = v.looseObject({
  target: v.number(),
  published: v.optional(Amount),
  protocol: v.optional(v.string(), 'tcp'),
  mode: v.optional(v.string(), 'ingress'),
  host_ip: v.optional(v.string(), ''),
});

/** A service's use of a config or a secret. */
const Reference = v.looseObject({ source: v.string(), target: v.optional(v.string()), mode: v.optional(Amount) });
export type Reference = v.InferOutput<typeof Reference>;

const Limits = v.looseObject({ cpus: v.optional(Amount), memory: v.optional(Amount) });
const Deploy = v.looseObject({
  mode: v.optional(v.string()),
  replicas: v.optional(v.number()),
  labels: Labels,
  placement: v.optional(v.looseObject({ constraints: v.optional(v.array(v.string())) })),
  resources: v.optional(v.looseObject({ limits: v.optional(Limits), reservations: v.optional(Limits) })),
});
export type Deploy = v.InferOutput<typeof Deploy>;

const Environment = v.optional(v.record(v.string(), v.nullable(v.string())), {});

const ComposeService = v.looseObject({
  image: v.optional(v.string()),
  deploy: v.optional(Deploy, {}),
  labels: Labels,
  environment: Environment,
  pre_start: v.optional(v.array(v.looseObject({ image: v.optional(v.string()), environment: Environment })), []),
  depends_on: v.optional(v.record(v.string(), v.looseObject({ condition: v.optional(v.string()) })), {}),
  networks: v.optional(v.record(v.string(), v.nullable(Fields)), {}),
  ports: v.optional(v.array(Port), []),
  volumes: v.optional(v.array(Mount), []),
  configs: v.optional(v.array(Reference), []),
  secrets: v.optional(v.array(Reference), []),
  healthcheck: v.optional(Fields),
  tmpfs: v.optional(v.array(v.string()), []),
});
export type ComposeService = v.InferOutput<typeof ComposeService>;

/** A top-level network, volume, config or secret. */
const Resource = v.looseObject({
  name: v.optional(v.string()),
  external: v.optional(v.boolean(), false),
  driver: v.optional(v.string()),
  driver_opts: v.optional(v.record(v.string(), Amount)),
  labels: Labels,
  file: v.optional(v.string()),
  content: v.optional(v.string()),
  environment: v.optional(v.string()),
});
export type Resource = v.InferOutput<typeof Resource>;
const Resources = v.optional(v.record(v.string(), Resource), {});

export const ComposeProject = v.looseObject({
  name: v.string(),
  services: v.optional(v.record(v.string(), ComposeService), {}),
  networks: Resources,
  volumes: Resources,
  configs: Resources,
  secrets: Resources,
});
export type ComposeProject = v.InferOutput<typeof ComposeProject>;

/** A service's image, or the name that Compose gives to the one that it builds. */
export const imageOf = ({ name, services }: ComposeProject, service: string): string =>
  services[service]?.image ?? `${name}-${service}`;

/** The conditions of `depends_on`, the weakest first. */
export const NEEDS = ['started', 'healthy', 'completed'] as const;
export type Need = (typeof NEEDS)[number];

const Texts = v.array(v.string());

/** Settings that Swarm has and stack files lack. Mounts are identified by their target. */
const Extras = v.partial(
  v.object({
    group_add: Texts,
    dns_opt: Texts,
    oom_score_adj: v.number(),
    platform: v.string(),
    /** `no-new-privileges` is set. */
    security_opt: v.literal(true),
    /** The image's entrypoint is cleared. */
    entrypoint: v.literal(true),
    /** The read-only ones. */
    tmpfs: Texts,
    /** Project directories, which hide what the image has at their path. */
    'directory mounts': Texts,
    'healthcheck.start_interval': v.string(),
    'volumes.tmpfs.mode': v.record(v.string(), v.number()),
    'volumes.volume.subpath': v.record(v.string(), v.string()),
  }),
);
export type Extras = v.InferOutput<typeof Extras>;

/** A project directory, such as `./data`, and the volume or server path that has it. Null if it is configuration. */
const ProjectDirectory = v.object({ path: v.string(), source: v.nullable(v.string()) });
export type ProjectDirectory = v.InferOutput<typeof ProjectDirectory>;

/** The key of belt's own data in a service. It is not part of the definition, so a new field restarts nothing. */
export const EXTENSION = 'x-belt';
const Extension = v.partial(
  v.object({
    needs: v.record(v.string(), v.picklist(NEEDS)),
    role: v.picklist(['migration', 'scheduled']),
    /** For a `pre_start` step, its service. */
    owner: v.string(),
    extras: Extras,
    /** The services whose mounts it has inherited. */
    volumesFrom: Texts,
    /** What the service's writable project directories are. Later releases keep these decisions. */
    directories: v.array(ProjectDirectory),
    /** The digest of `extras`, and of the owner's definition. */
    digest: v.string(),
    /** The image that the nodes pull, and the platforms of the nodes that may run it. Empty means all. */
    resolved: v.object({ reference: v.string(), platforms: Texts }),
    /** The exact specification of a service that belt did not deploy. */
    spec: ContainerServiceSpec,
  }),
);
export type Extension = v.InferOutput<typeof Extension>;

export const extensionOf = (service: StackService | undefined): Extension => service?.[EXTENSION] ?? {};
export const extended = (service: StackService, more: Extension): StackService => ({
  ...service,
  [EXTENSION]: { ...extensionOf(service), ...more },
});

const StackService = v.looseObject({
  [EXTENSION]: v.optional(Extension),
  image: v.string(),
  deploy: Deploy,
  labels: Labels,
  ports: v.optional(v.array(v.looseObject({ published: v.optional(v.number()), protocol: v.string() })), []),
  networks: v.optional(v.record(v.string(), Fields), {}),
  volumes: v.optional(v.array(Mount), []),
  configs: v.optional(v.array(Reference), []),
  secrets: v.optional(v.array(Reference), []),
});
export type StackService = v.InferOutput<typeof StackService>;

const Named = v.record(v.string(), v.looseObject({ name: v.optional(v.string()) }));

/** What `docker stack deploy` reads. Configs and secrets are always external, so it contains no secret values. */
export const StackFile = v.object({
  version: v.string(),
  services: v.record(v.string(), StackService),
  networks: Named,
  volumes: Named,
  configs: Named,
  secrets: Named,
});
export type StackFile = v.InferOutput<typeof StackFile>;

/** Compose prints `$` as `$$`, and `docker stack deploy` reads it back that way. belt needs the plain text itself. */
export const unescaped = (text: string): string => text.replaceAll('$$', '$');
export const escaped = (text: string): string => text.split('$').join('$$');

/** What a conversion has to report. */
export interface Findings {
  /** Settings that Swarm ignores or treats differently. */
  readonly warnings: string[];
  /** Reasons not to deploy. */
  readonly refusals: string[];
}

/** The entries of `fields` with one of these keys and a value. */
export function pick(
  fields: Readonly<Record<string, unknown>> | null | undefined,
  keys: readonly string[],
): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields ?? {}).filter(([key, value]) => keys.includes(key) && value != null));
}

export function mapValues<T, U>(
  record: Readonly<Record<string, T>>,
  change: (value: T, key: string) => U,
): Record<string, U> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, change(value, key)]));
}
