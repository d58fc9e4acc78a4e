/**
 * Keeps idle connections between services open. A virtual IP forgets a connection after 900 s without a packet, and
 * Linux sends its first keepalive after 7,200 s. Database pools that work under Compose then fail after a pause. Pure.
 */
import { canonical, type LiveSpec } from './live.ts';
import { withContainer } from './specification.ts';

const SYSCTL = 'net.ipv4.tcp_keepalive_time';
const SECONDS = '600';

const sysctlsOf = ({ TaskTemplate }: LiveSpec): Readonly<Record<string, string>> =>
  (TaskTemplate.ContainerSpec['Sysctls'] ?? {}) as Record<string, string>;

export const hasKeepalive = (spec: LiveSpec): boolean => SYSCTL in sysctlsOf(spec);

/** Docker rejects this for a service on the host's network. A value in the file wins. */
export const withKeepalive = (spec: LiveSpec): LiveSpec =>
  withContainer(spec, { Sysctls: { [SYSCTL]: SECONDS, ...sysctlsOf(spec) } });

/** A change of these certainly replaces the tasks. Docker rewrites some other fields, so they cannot be compared. */
function programOf({ TaskTemplate: { ContainerSpec: container } }: LiveSpec): string {
  const fields = ['Image', 'Env', 'Command', 'Args'].map((key) => container[key] ?? []);
  return canonical(fields);
}

/** The setting replaces a service's tasks, so an existing service only gets it with a change that does so anyway. */
export function withKeepaliveIfFree(wanted: LiveSpec, live: LiveSpec | undefined): LiveSpec {
  const isFree = live === undefined || hasKeepalive(live) || programOf(live) !== programOf(wanted);
  const isOnHost = (wanted.TaskTemplate.Networks ?? []).some(({ Target }) => Target === 'host');
  return isFree && !isOnHost ? withKeepalive(wanted) : wanted;
}
