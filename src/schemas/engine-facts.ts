/** The facts about one Docker Engine, as its agent reports them. A missing field is unknown, and never a finding. */
import * as v from 'valibot';

/** The limits of an error's length, of a machine's addresses, and of the missing volumes in one report. */
export const FACT_LIMITS = { error: 500, addresses: 256, volumes: 1_000 } as const;

const text = v.pipe(v.string(), v.maxLength(256));
const errorText = v.nullable(v.pipe(v.string(), v.maxLength(FACT_LIMITS.error)));

/** Docker's systemd unit. */
export const UnitFacts = v.object({
  /** `failed` includes a daemon that systemd restarts after a crash. */
  state: v.picklist(['active', 'changing', 'inactive', 'failed']),
  isEnabled: v.boolean(),
  /** A backup has stopped the daemon, and starts it again. */
  isHeld: v.boolean(),
  /** The daemon's last error, if the unit has failed. */
  error: errorText,
});
export type UnitFacts = v.InferOutput<typeof UnitFacts>;

/** The answer to `GET /info`. */
export const InfoFacts = v.object({
  state: v.picklist(['inactive', 'pending', 'active', 'locked', 'error']),
  nodeId: v.nullable(text),
  /** Only a manager with a quorum reports it. */
  swarmId: v.nullable(text),
  isManager: v.boolean(),
  /** The advertised address. */
  address: v.nullable(text),
  /** `Swarm.Error`. */
  error: errorText,
  /** What the error means, if the state is `error` and belt knows its text. */
  fault: v.nullable(v.picklist(['expired', 'damaged'])),
  /** The number of running containers. */
  containers: v.nullable(v.number()),
});
export type InfoFacts = v.InferOutput<typeof InfoFacts>;

/** Docker's `swarm` directory, which can be read while the daemon is down. */
export const StoredFacts = v.object({
  /** The IDs in the node's certificate. */
  nodeId: v.nullable(text),
  swarmId: v.nullable(text),
  /** Whether that certificate or Docker's root has expired by the machine's clock. */
  hasExpired: v.optional(v.boolean()),
  /** Whether there is a Raft log. */
  hasLog: v.boolean(),
  /** Autolock encrypts the directory, so a restart locks the engine. */
  isEncrypted: v.boolean(),
  /** The address that the engine was told to advertise. Null if it chose one by itself. */
  advertise: v.nullable(text),
});
export type StoredFacts = v.InferOutput<typeof StoredFacts>;

/** What Docker has set up in the kernel at its start, and what is gone now. */
const RoutingFault = v.picklist(['no-rules', 'no-forwarding']);
export type RoutingFault = v.InferOutput<typeof RoutingFault>;

export const EngineFacts = v.object({
  /** How the socket responds to a request that requires no leader. */
  api: v.picklist(['up', 'refused', 'timeout']),
  /** Null if the API is not up, or if the engine is a manager that waits for a leader. */
  info: v.nullable(InfoFacts),
  unit: v.optional(UnitFacts),
  stored: v.optional(StoredFacts),
  routing: v.optional(v.nullable(RoutingFault)),
  /** The address that the engine would advertise if it joined now, and all IPv4 addresses of the machine. */
  addresses: v.optional(v.object({ wanted: text, own: v.pipe(v.array(text), v.maxLength(FACT_LIMITS.addresses)) })),
  /** The volumes that the node had in a former membership, and that Docker's data directory lacks now. */
  missingVolumes: v.optional(v.pipe(v.array(text), v.maxLength(FACT_LIMITS.volumes))),
});
export type EngineFacts = v.InferOutput<typeof EngineFacts>;
