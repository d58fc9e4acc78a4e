/** Finds the role that a host's variables give it, as in `swarm_role: manager` or `is_manager: true`. Pure. */
import type { InventoryHost, Variable, Variables } from './inventory.ts';
import {
  MANAGER,
  means,
  mentions,
  NEGATION,
  negates,
  OTHER_PURPOSE,
  RANK,
  SWARM,
  WORKER,
  wordsOf,
} from './role-words.ts';

export interface DeclaredRole {
  /** `unclear`: belt cannot read the value. `hint`: the variable may be about something else than the swarm. */
  readonly role: 'manager' | 'worker' | 'none' | 'unclear' | 'hint';
  readonly key: string;
  /** The file and line. */
  readonly place: string;
  /** Whether the host inherits the variable from a group. */
  readonly isOfGroup: boolean;
}

type Role = DeclaredRole['role'];

const KIND = /^(role|type)s?$/;
const TRUE = /^(true|yes|on|1)$/i;
const FALSE = /^(false|no|off|0)$/i;
/** Databases have masters and slaves too. */
const SWARM_ONLY = /^(swarm|manager|worker)s?$/;

const consistsOf = (key: string, main: RegExp, others: RegExp): boolean =>
  mentions(key, main) && wordsOf(key).every((word) => [main, others, SWARM].some((one) => one.test(word)));

function roleNamed(text: string): Role | null {
  if (text.length > 40) return null;
  if (means(text, MANAGER)) return 'manager';
  return means(text, WORKER) ? 'worker' : null;
}

/** For a key such as `swarm_role`. A plain `role` may have any other value, such as `web`. */
function roleByValue(key: string, text: string): Role | null {
  const named = roleNamed(text);
  if (mentions(key, /^swarm$/)) return named ?? (/^(none|standalone|false)$/i.test(text) ? 'none' : 'unclear');
  if (named !== null) return mentions(text, SWARM_ONLY) ? named : 'hint';
  return text === '' || text.includes('{') || mentions(text, MANAGER) || mentions(text, WORKER) ? 'hint' : null;
}

/** For a key such as `swarm_manager`. A host that is not the leader or the first manager may still be a manager. */
function roleByFlag(key: string, text: string): Role | null {
  const isManager = mentions(key, MANAGER);
  if (!mentions(key, SWARM_ONLY)) return 'hint';
  if (TRUE.test(text)) return isManager ? 'manager' : 'worker';

  const isOpposite = FALSE.test(text) && mentions(key, /^manager$/) && !mentions(key, RANK);
  return isOpposite ? 'worker' : 'hint';
}

const MEMBERSHIP = /^(is|in|use|join|joined|enabled?|member)$/;

/** Whether a flag keeps the host out of the swarm, as `swarm_enabled: false` and `skip_swarm: true` do. */
function isExcluded(key: string, text: string): boolean {
  if (!consistsOf(key, /^swarm$/, new RegExp(`${MEMBERSHIP.source}|${NEGATION.source}`))) return false;
  return (mentions(key, NEGATION) ? TRUE : FALSE).test(text);
}

function roleIn(key: string, { text }: Variable): Role | null {
  if (text === null || key.startsWith('ansible_') || mentions(key, OTHER_PURPOSE)) return null;

  // A list or a mapping has no text.
  const value = text ?? '';
  if (consistsOf(key, KIND, /^is$/)) return roleByValue(key, value);

  const extras = new RegExp(`^(is|ip|addr|address|name)$|${RANK.source}`);
  if (consistsOf(key, MANAGER, extras) || consistsOf(key, WORKER, extras)) return roleByFlag(key, value);
  if (isExcluded(key, value)) return 'none';

  // An INI file has a mapping as text.
  const isMapping = /^\{\s*['"]/.test(value) && (mentions(value, MANAGER) || mentions(value, WORKER));
  return isMapping || negates(key, MANAGER) || roleNamed(value) !== null ? 'hint' : null;
}

type Finding = Omit<DeclaredRole, 'isOfGroup'>;

/** The entries of a mapping count as variables with keys such as `swarm.role`. */
function findingsIn(key: string, variable: Variable): Finding[] {
  const nested = [...(variable.fields ?? [])].flatMap(([field, one]) => findingsIn(`${key}.${field}`, one));
  if (nested.length > 0) return nested;

  const role = roleIn(key, variable);
  return role === null ? [] : [{ role, key, place: variable.place }];
}

/** Caches by identity, because thousands of hosts can share thousands of variables. */
function cached<Key extends object>(find: (key: Key) => readonly string[]): (key: Key) => readonly string[] {
  const known = new WeakMap<Key, readonly string[]>();
  return (key) => {
    const found = known.get(key) ?? find(key);
    known.set(key, found);
    return found;
  };
}

const keysIn = cached((layer: Variables) =>
  [...layer].flatMap(([key, one]) => (findingsIn(key, one).length > 0 ? key : [])),
);
const keysInAll = cached((layers: readonly Variables[]) => [...new Set(layers.flatMap(keysIn))]);

/** Undefined if no variable mentions a role. Variables that contradict each other are `unclear`. */
export function declaredRole(host: InventoryHost): DeclaredRole | undefined {
  const found = [...keysInAll(host.own), ...keysInAll(host.inherited)].flatMap((key) => {
    const variable = host.variable(key);
    const isOfGroup = !host.own.some((layer) => layer.has(key));
    return variable === undefined ? [] : findingsIn(key, variable).map((one) => ({ ...one, isOfGroup }));
  });

  // Worker is often the default of all hosts, including those outside the swarm.
  const isOutside = found.some(({ role }) => role === 'none');
  const [first, ...others] = found.filter(({ role }) => role !== 'hint' && !(isOutside && role === 'worker'));
  if (first === undefined) return found[0];
  return others.some(({ role }) => role !== first.role) ? { ...first, role: 'unclear' } : first;
}
