/** Resolves an error's hint into commands that work as printed in the current cluster. */
import { BeltError, ERROR_CODES, EXIT, isBeltError } from '../../errors.ts';
import { DESTRUCTIVE, formatCommand, withoutDestructive } from '../../hint.ts';
import { clusterExists, type ClusterFiles, clusterFiles, viewCluster } from '../../state/cluster.ts';
import { findHome, readCurrent } from '../../state/home.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { correctCommand, type TypedCommand } from './correct-command.ts';
import { fillPlaceholders, type KnownCluster } from './placeholders.ts';
import { readSystemError } from './system-error.ts';
import type { Ports, WorkspaceView } from '../workspace.ts';

/**
 * The error as it is printed: the hint's text follows the message, and `next` has one command per line. Anything but a
 * `BeltError` is returned unchanged.
 */
export function resolveError(thrown: unknown, ports: Pick<Ports, 'cwd' | 'env'>, typed: TypedCommand): unknown {
  const error = readSystemError(thrown);
  if (!isBeltError(error)) return error;
  const { code, machine, retryable, hint: { commands = [], text = '', rerun, verbatim } = {} } = error;
  const known = knownCluster(ports, typed.cluster);
  const isUsage = error.exit === EXIT.usage && typed.path !== '';
  const isDestructive = DESTRUCTIVE.has(typed.path);
  const correction = isDestructive || verbatim ? null : correctCommand(error, typed, known);
  const suggested = commands.map((one) => fillPlaceholders(verbatim ? one : withoutDestructive(one, isUsage), known));
  if (suggested.length === 0 && rerun && !isDestructive) suggested.push(['belt', ...typed.args]);
  const lines = new Set((correction === null ? suggested : [correction]).map(formatCommand));
  // After a declined or missing confirmation, the command's help is more useful than a list of machines.
  const isUnconfirmed = code === 'protected' && typed.path !== '';
  const fallback = isUsage || isUnconfirmed ? `belt ${typed.path} --help` : ERROR_CODES[code].next;
  // A corrected typo needs no explanation of the syntax.
  const advice = correction !== null && error.slip !== undefined ? '' : text || (rerun ? 'Rerun the command.' : '');
  const separator = error.message.includes('\n') ? '\n' : /[.?]$/.test(error.message) ? ' ' : '. ';
  const message = advice === '' ? error.message : error.message + separator + advice;
  return new BeltError(code, message, {
    machine,
    retryable,
    hint: [...lines].join('\n  or: ') || fallback,
    cause: error,
  });
}

/** As {@link resolveError}, for an error that a command prints itself because it exits with a remote command's code. */
export function resolveErrorIn({ ports, choice, command }: WorkspaceView, error: unknown): unknown {
  return resolveError(error, ports, { args: choice.typed ?? [], path: command, cluster: choice.cluster });
}

/** The cached managers, or none if the cache is damaged. */
function managersIn(files: ClusterFiles): string[] {
  try {
    return agentCacheIn(files.folder).managers.map(({ name }) => name);
  } catch {
    return [];
  }
}

/** What the local state records about the cluster that the command was run on. */
function knownCluster({ cwd, env }: Pick<Ports, 'cwd' | 'env'>, selected: string | undefined): KnownCluster {
  let cluster = 'default';
  try {
    const home = findHome(cwd);
    cluster = selected || env['BELT_CLUSTER'] || readCurrent(home).cluster;
    if (!clusterExists(home, cluster)) return { cluster, machines: [], managers: [] };
    const files = clusterFiles(home, cluster);
    const { machines } = viewCluster(home, cluster);
    const all = Object.values(machines);
    const datacenters = Object.fromEntries(all.map(({ name, datacenter }) => [name, datacenter]));
    const addresses = Object.fromEntries(
      all.flatMap(({ name, publicIpv4, privateIpv4 }) => [publicIpv4, privateIpv4].map((address) => [address, name])),
    );
    return { cluster, machines: Object.keys(machines), datacenters, managers: managersIn(files), addresses };
  } catch {
    // The error itself reports an unreadable state.
    return { cluster, machines: [], managers: [] };
  }
}

/** The error to print after Ctrl-C. */
export function interrupted(error: unknown): BeltError {
  // The abort errors of libraries mean nothing to an operator.
  const cause = isBeltError(error) ? error : new BeltError('interrupted', 'Interrupted', { cause: error });
  const hint = { rerun: true, text: 'Rerun the command to resume.' } as const;
  return cause.hint === undefined
    ? new BeltError(cause.code, cause.message, { machine: cause.machine, cause, hint })
    : cause;
}
