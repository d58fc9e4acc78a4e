/**
 * The request bodies that a deploy token may send to Docker. Every object is strict: Docker matches field names without
 * regard to case, and a field that a later Docker adds may give access to the host. Pure.
 */
import * as v from 'valibot';

/** An object whose fields are all optional, and that has no others. */
function fields<const E extends Record<string, v.GenericSchema>>(entries: E) {
  const optional = Object.entries(entries).map(([key, schema]) => [key, v.nullish(schema)]);
  return v.strictObject(Object.fromEntries(optional) as { [K in keyof E]: v.NullishSchema<E[K], undefined> });
}

const [text, number, flag] = [v.string(), v.number(), v.boolean()];
const texts = v.array(text);
const map = v.record(text, text);
const Name = v.pipe(text, v.regex(/^[a-zA-Z0-9][\w.-]*$/));
const Driver = fields({ Name: text, Options: map });
const File = fields({ Name: text, UID: text, GID: text, Mode: number });
const DefaultMode = fields({ Mode: v.picklist(['', 'default']) });
const Networks = v.array(fields({ Target: text, Aliases: texts, DriverOpts: fields({}) }));

const Mount = v.strictObject({
  // Without a type, Docker assumes a bind mount.
  Type: v.picklist(['volume', 'bind', 'tmpfs']),
  ...fields({
    Source: text,
    Target: text,
    ReadOnly: flag,
    Consistency: text,
    BindOptions: fields({
      Propagation: v.picklist(['', 'private', 'rprivate', 'slave', 'rslave']),
      NonRecursive: flag,
      CreateMountpoint: flag,
    }),
    VolumeOptions: fields({ NoCopy: flag, Labels: map, Subpath: text, DriverConfig: Driver }),
    TmpfsOptions: fields({
      SizeBytes: number,
      Mode: number,
      Options: v.array(v.strictTuple([v.picklist(['exec', 'noexec'])])),
    }),
  }).entries,
});
export type TokenMount = v.InferOutput<typeof Mount>;

const ContainerSpec = fields({
  Image: text,
  Labels: map,
  Command: texts,
  Args: texts,
  Hostname: text,
  Env: texts,
  Dir: text,
  User: text,
  Groups: texts,
  Privileges: fields({
    CredentialSpec: v.null(),
    SELinuxContext: v.null(),
    Seccomp: DefaultMode,
    AppArmor: DefaultMode,
    NoNewPrivileges: flag,
  }),
  Init: flag,
  StopSignal: text,
  TTY: flag,
  OpenStdin: flag,
  ReadOnly: flag,
  Mounts: v.array(Mount),
  StopGracePeriod: number,
  Healthcheck: fields({
    Test: texts,
    Interval: number,
    Timeout: number,
    StartPeriod: number,
    StartInterval: number,
    Retries: number,
  }),
  Hosts: texts,
  DNSConfig: fields({ Nameservers: texts, Search: texts, Options: texts }),
  Secrets: v.array(fields({ File, SecretID: text, SecretName: text })),
  Configs: v.array(fields({ File, ConfigID: text, ConfigName: text })),
  Isolation: v.picklist(['', 'default']),
  // The runtime accepts only those of the container's own namespaces.
  Sysctls: map,
  CapabilityAdd: texts,
  CapabilityDrop: texts,
  Ulimits: v.array(fields({ Name: text, Soft: number, Hard: number })),
  OomScoreAdj: v.pipe(number, v.minValue(0)),
});

const Rollout = fields({
  Parallelism: number,
  Delay: number,
  FailureAction: text,
  Monitor: number,
  MaxFailureRatio: number,
  Order: text,
});

export const TokenService = v.strictObject({
  Name,
  Labels: map,
  TaskTemplate: v.strictObject({
    ContainerSpec,
    ...fields({
      Resources: fields({
        Limits: fields({ NanoCPUs: number, MemoryBytes: number, Pids: number }),
        Reservations: fields({
          NanoCPUs: number,
          MemoryBytes: number,
          GenericResources: v.array(fields({ DiscreteResourceSpec: fields({ Kind: text, Value: number }) })),
        }),
        SwapBytes: number,
        MemorySwappiness: number,
      }),
      RestartPolicy: fields({ Condition: text, Delay: number, MaxAttempts: number, Window: number }),
      Placement: fields({
        Constraints: texts,
        Preferences: v.array(fields({ Spread: fields({ SpreadDescriptor: text }) })),
        MaxReplicas: number,
        Platforms: v.array(fields({ Architecture: text, OS: text })),
      }),
      Networks,
      LogDriver: Driver,
      ForceUpdate: number,
      Runtime: v.picklist(['', 'container']),
    }).entries,
  }),
  ...fields({
    Mode: fields({
      Replicated: fields({ Replicas: number }),
      Global: fields({}),
      ReplicatedJob: fields({ MaxConcurrent: number, TotalCompletions: number }),
      GlobalJob: fields({}),
    }),
    UpdateConfig: Rollout,
    RollbackConfig: Rollout,
    Networks,
    EndpointSpec: fields({
      Mode: text,
      Ports: v.array(
        fields({
          Name: text,
          Protocol: v.picklist(['', 'tcp', 'udp', 'sctp']),
          TargetPort: number,
          PublishedPort: number,
          PublishMode: v.picklist(['', 'ingress', 'host']),
        }),
      ),
    }),
  }).entries,
});
export type TokenService = v.InferOutput<typeof TokenService>;

/** A secret or a config. A secret's `Driver` would read from a store that all stacks share. */
export const TokenFile = v.strictObject({
  Name,
  Labels: map,
  ...fields({ Data: text, Templating: fields({ Name: v.literal('golang') }) }).entries,
});

export const TokenNetwork = v.strictObject({
  Name,
  Labels: map,
  Driver: v.literal('overlay'),
  ...fields({
    Scope: v.picklist(['', 'swarm']),
    CheckDuplicate: flag,
    Internal: flag,
    Attachable: flag,
    EnableIPv4: flag,
    EnableIPv6: flag,
    Ingress: v.literal(false),
    ConfigOnly: v.literal(false),
    ConfigFrom: v.null(),
    // A VXLAN ID could be that of another network.
    Options: fields({ encrypted: text, 'com.docker.network.driver.mtu': text }),
    IPAM: fields({
      Driver: v.picklist(['', 'default']),
      Options: fields({}),
      Config: v.array(fields({ Subnet: text, IPRange: text, Gateway: text })),
    }),
  }).entries,
});
