/** What `runOperation()` does around each operation. An operation has the name of its command. */
import type { InventoryNeed } from '../../workspace/inventory/needs.ts';
import type { FIRST_READS } from './first-reads.ts';

export interface OperationDefinition {
  /** What belt asks about the cluster's machines first. */
  readonly inventory: InventoryNeed;
  /** `BELT_TOKEN` takes the place of the cluster's folder. */
  readonly takesToken?: true;
  /** Afterwards another manager may lead, or the operator may have another certificate. */
  readonly movesContext?: true;
  /** It succeeds without a swarm, and would lead the user on to forming one. */
  readonly precedesSwarm?: true;
  /**
   * Its steps share their connections and their first reads, which are sent at once (`CommandLink`). A step that
   * stops managers must declare that to the link, or a later step could inherit a dead connection.
   */
  readonly readsFirst?: keyof typeof FIRST_READS;
  /** Its steps share no survey of the managers. */
  readonly addsManagers?: true;
  /** Afterwards belt tries the work that waits for a region. `patient` also asks the managers whether there is any. */
  readonly catchesUp?: 'brief' | 'patient';
  /** Without quorum, it asks the clouds and the machines for the cause. */
  readonly explainsOutage?: true;
}

/** Uses no machines of the current cluster. */
const OFFLINE = { inventory: 'cached' } as const;
/** Refreshes the inventory itself, after it has selected a cluster or with the clouds' lists. */
const OWN_REFRESH = { inventory: 'cached' } as const;
/** Operators use it to find out why the managers are down. */
const DIAGNOSTIC = { inventory: 'quick' } as const;
/** Runs before a swarm exists, and treats unrecorded machines in its own way. */
const EARLY = { inventory: 'shared' } as const;
const TOKEN = { takesToken: true } as const;
const RELEASE = { ...TOKEN, readsFirst: 'release' } as const;
const JOINS = { readsFirst: 'lease', catchesUp: 'brief' } as const;
const CATCHES_UP = { catchesUp: 'brief' } as const;
const MOVES_CONTEXT = { movesContext: true } as const;

/** The differences from the default. A first word, such as `swarm`, also applies to its subcommands. */
export const OPERATIONS: Readonly<Record<string, Partial<OperationDefinition>>> = {
  active: DIAGNOSTIC,
  apply: { ...OWN_REFRESH, ...CATCHES_UP, ...MOVES_CONTEXT, readsFirst: 'none' },
  backup: EARLY,
  'backup create': { ...CATCHES_UP, readsFirst: 'backup' },
  'backup extract': OFFLINE,
  'backup restore': { ...MOVES_CONTEXT, ...CATCHES_UP },
  bootstrap: { ...EARLY, precedesSwarm: true },
  certs: MOVES_CONTEXT,
  'cluster config': EARLY,
  'cluster detach': OWN_REFRESH,
  'cluster import': OFFLINE,
  'cluster ls': OFFLINE,
  'cluster new': OFFLINE,
  'cluster rm': OWN_REFRESH,
  'cluster update': EARLY,
  'cluster use': OFFLINE,
  completion: OFFLINE,
  'controller policy': OFFLINE,
  cp: DIAGNOSTIC,
  create: { ...EARLY, ...CATCHES_UP, precedesSwarm: true, readsFirst: 'lease' },
  deploy: RELEASE,
  destroy: OWN_REFRESH,
  'disk ls': DIAGNOSTIC,
  doctor: { ...EARLY, precedesSwarm: true },
  'domain ls': { ...TOKEN, readsFirst: 'none' },
  driver: OFFLINE,
  exec: DIAGNOSTIC,
  group: OWN_REFRESH,
  'group scale': { readsFirst: 'none' },
  'image ls': { ...TOKEN, readsFirst: 'none' },
  'image push': TOKEN,
  init: EARLY,
  inventory: OWN_REFRESH,
  ip: OWN_REFRESH,
  keep: { ...OWN_REFRESH, ...MOVES_CONTEXT },
  kill: MOVES_CONTEXT,
  'lb ls': OWN_REFRESH,
  logs: DIAGNOSTIC,
  ls: DIAGNOSTIC,
  'network apply': { catchesUp: 'patient' },
  plan: { ...OWN_REFRESH, precedesSwarm: true, readsFirst: 'none' },
  recover: { ...OWN_REFRESH, ...CATCHES_UP, ...MOVES_CONTEXT },
  restart: MOVES_CONTEXT,
  rm: MOVES_CONTEXT,
  'service logs': { ...TOKEN, readsFirst: 'logs' },
  'service ls': { ...TOKEN, readsFirst: 'counts' },
  'service ps': { ...TOKEN, readsFirst: 'tasks' },
  'service restart': TOKEN,
  sizes: OFFLINE,
  snapshot: EARLY,
  ssh: DIAGNOSTIC,
  'ssh-config': OWN_REFRESH,
  'stack config': OFFLINE,
  'stack deploy': RELEASE,
  'stack env': TOKEN,
  'stack history': { ...TOKEN, readsFirst: 'none' },
  'stack init': OFFLINE,
  'stack ls': { ...TOKEN, readsFirst: 'counts' },
  'stack ps': { ...TOKEN, readsFirst: 'none' },
  'stack rm': TOKEN,
  'stack rollback': RELEASE,
  start: MOVES_CONTEXT,
  status: DIAGNOSTIC,
  stop: MOVES_CONTEXT,
  swarm: MOVES_CONTEXT,
  'swarm adopt': EARLY,
  'swarm form': { ...EARLY, ...JOINS, addsManagers: true },
  'swarm init': EARLY,
  'swarm join': JOINS,
  'swarm nodes': { readsFirst: 'nodes' },
  'swarm promote': CATCHES_UP,
  'swarm rebuild': { ...OWN_REFRESH, ...CATCHES_UP },
  'swarm replace': CATCHES_UP,
  'swarm status': { readsFirst: 'status', explainsOutage: true },
  topology: OFFLINE,
  use: OFFLINE,
  'volume ls': { readsFirst: 'none' },
};

export function definitionOf(name: string): OperationDefinition {
  const [group = ''] = name.split(' ');
  return { inventory: 'current', ...OPERATIONS[group], ...OPERATIONS[name] };
}
