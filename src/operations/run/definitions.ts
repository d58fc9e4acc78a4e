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
  /** It uses no cluster, so the store stays closed. */
  readonly needsNoKeys?: true;
  /** It opens the store itself, when it has read its cluster file. */
  readonly opensStore?: true;
  /** Its steps share no survey of the managers. */
  readonly addsManagers?: true;
  /** It usually bootstraps all new machines, so their logins start before its arguments are resolved. */
  readonly logsInAhead?: true;
  /** Afterwards belt tries the work that waits for a region. `patient` also asks the managers whether there is any. */
  readonly catchesUp?: 'brief' | 'patient';
  /** Its rerun finishes the stricter settings of an earlier run, although it changes nothing itself. */
  readonly changesAccess?: true;
  /** Without quorum, it asks the clouds and the machines for the cause. */
  readonly explainsOutage?: true;
  /** What it does with agents below the minimum version. By default, it refuses when it first uses the swarm. */
  readonly oldAgents?: 'allow' | 'upgrade';
}

/** It is part of an upgrade, or the operator must be able to reach or remove a cluster without one. */
const ANY_AGENT = { oldAgents: 'allow' } as const;
/** An outage is no time for a refusal. */
const RECOVERS = { oldAgents: 'upgrade' } as const;
/** Uses no machines of the current cluster. */
const LOCAL = { inventory: 'cached', ...ANY_AGENT } as const;
/** Uses no keys either. */
const OFFLINE = { ...LOCAL, needsNoKeys: true } as const;
/** Refreshes the inventory itself, after it has selected a cluster or with the clouds' lists. */
const OWN_REFRESH = { inventory: 'cached' } as const;
/** Operators use it to find out why the managers are down. */
const DIAGNOSTIC = { inventory: 'quick', ...ANY_AGENT } as const;
/** Runs before a swarm exists, and treats unrecorded machines in its own way. */
const EARLY = { inventory: 'shared' } as const;
const TOKEN = { takesToken: true } as const;
const RELEASE = { ...TOKEN, readsFirst: 'release' } as const;
const JOINS = { readsFirst: 'lease', catchesUp: 'brief' } as const;
const CATCHES_UP = { catchesUp: 'brief' } as const;
const MOVES_CONTEXT = { movesContext: true } as const;

/** The differences from the default. A first word, such as `swarm`, also applies to its subcommands. */
export const OPERATIONS: Readonly<Record<string, Partial<OperationDefinition>>> = {
  access: EARLY,
  'access finish': { inventory: 'current', ...MOVES_CONTEXT },
  'access lock-out': { inventory: 'current', ...MOVES_CONTEXT },
  active: DIAGNOSTIC,
  apply: { ...OWN_REFRESH, ...CATCHES_UP, ...MOVES_CONTEXT, readsFirst: 'none', opensStore: true },
  backup: EARLY,
  'backup create': { ...CATCHES_UP, readsFirst: 'backup' },
  'backup drill': ANY_AGENT,
  'backup extract': LOCAL,
  'backup ls': ANY_AGENT,
  'backup restore': { ...MOVES_CONTEXT, ...CATCHES_UP, ...RECOVERS },
  'backup schedule': ANY_AGENT,
  'backup show': ANY_AGENT,
  'backup verify': ANY_AGENT,
  bootstrap: { ...EARLY, precedesSwarm: true, ...ANY_AGENT },
  certs: MOVES_CONTEXT,
  'certs renew': ANY_AGENT,
  'cluster config': { ...EARLY, ...ANY_AGENT },
  'cluster detach': OWN_REFRESH,
  'cluster import': OFFLINE,
  'cluster ls': LOCAL,
  'cluster new': LOCAL,
  'cluster rm': { ...OWN_REFRESH, ...ANY_AGENT },
  'cluster update': { ...EARLY, ...ANY_AGENT, changesAccess: true },
  'cluster use': LOCAL,
  completion: OFFLINE,
  context: ANY_AGENT,
  'controller policy': OFFLINE,
  cp: DIAGNOSTIC,
  create: { ...EARLY, ...CATCHES_UP, precedesSwarm: true, readsFirst: 'lease' },
  deploy: RELEASE,
  destroy: { ...OWN_REFRESH, ...ANY_AGENT },
  'disk ls': DIAGNOSTIC,
  docker: ANY_AGENT,
  doctor: { ...EARLY, precedesSwarm: true },
  'domain ls': { ...TOKEN, readsFirst: 'none' },
  driver: OFFLINE,
  env: ANY_AGENT,
  exec: DIAGNOSTIC,
  group: OWN_REFRESH,
  'group scale': { readsFirst: 'none' },
  'image ls': { ...TOKEN, readsFirst: 'none' },
  'image push': TOKEN,
  init: EARLY,
  inventory: { ...OWN_REFRESH, ...ANY_AGENT },
  ip: { ...OWN_REFRESH, ...ANY_AGENT },
  keep: { ...OWN_REFRESH, ...MOVES_CONTEXT },
  kill: { ...MOVES_CONTEXT, ...ANY_AGENT },
  'lb ls': OWN_REFRESH,
  logs: DIAGNOSTIC,
  ls: DIAGNOSTIC,
  'network apply': { catchesUp: 'patient' },
  pause: ANY_AGENT,
  plan: { ...OWN_REFRESH, precedesSwarm: true, readsFirst: 'none', opensStore: true },
  recover: { ...OWN_REFRESH, ...CATCHES_UP, ...MOVES_CONTEXT, ...RECOVERS },
  restart: MOVES_CONTEXT,
  rm: { ...MOVES_CONTEXT, ...ANY_AGENT },
  'service logs': { ...TOKEN, readsFirst: 'logs' },
  'service ls': { ...TOKEN, readsFirst: 'counts' },
  'service ps': { ...TOKEN, readsFirst: 'tasks' },
  'service restart': TOKEN,
  sizes: OFFLINE,
  snapshot: EARLY,
  ssh: DIAGNOSTIC,
  'ssh-config': { ...OWN_REFRESH, ...ANY_AGENT },
  'stack config': OFFLINE,
  'stack deploy': RELEASE,
  'stack env': TOKEN,
  'stack history': { ...TOKEN, readsFirst: 'none' },
  'stack init': OFFLINE,
  'stack ls': { ...TOKEN, readsFirst: 'counts' },
  'stack ps': { ...TOKEN, readsFirst: 'none' },
  'stack rm': TOKEN,
  'stack rollback': RELEASE,
  start: { ...MOVES_CONTEXT, ...ANY_AGENT },
  status: DIAGNOSTIC,
  stop: MOVES_CONTEXT,
  swarm: MOVES_CONTEXT,
  'swarm adopt': { ...EARLY, ...ANY_AGENT },
  'swarm form': { ...EARLY, ...JOINS, addsManagers: true },
  'swarm init': EARLY,
  'swarm join': { ...JOINS, logsInAhead: true },
  'swarm nodes': { readsFirst: 'nodes', ...ANY_AGENT },
  'swarm promote': CATCHES_UP,
  'swarm rebuild': { ...OWN_REFRESH, ...CATCHES_UP, ...RECOVERS },
  'swarm replace': CATCHES_UP,
  'swarm status': { readsFirst: 'status', explainsOutage: true },
  'swarm upgrade': ANY_AGENT,
  topology: OFFLINE,
  unpause: ANY_AGENT,
  use: LOCAL,
  'volume ls': { readsFirst: 'none' },
};

export function definitionOf(name: string): OperationDefinition {
  const [group = ''] = name.split(' ');
  return { inventory: 'current', ...OPERATIONS[group], ...OPERATIONS[name] };
}
