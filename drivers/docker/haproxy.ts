/** The configuration and runtime API of the haproxy that is a load balancer on this driver. Pure. */
import * as v from 'valibot';

import type { BalancerSettings, MemberHealth } from '../../src/planning/load-balancers/model.ts';

export const CONFIG_FILE = '/etc/haproxy/belt.cfg';
export const ADMIN_SOCKET = '/run/haproxy.sock';
const BACKEND = 'members';
const HEADER = '# belt: ';

/** Addresses by machine ID. The ID is the server's name. */
export type Servers = ReadonlyMap<string, string>;

export interface HaproxyConfig {
  readonly settings: BalancerSettings;
  readonly servers: Servers;
}

const Settings = v.object({
  ports: v.array(v.number()),
  health: v.object({ port: v.number(), path: v.nullable(v.string()) }),
  proxyProtocol: v.boolean(),
});

/** A server without a port receives each connection on the port that the client connected to. */
function serverOptions({ health, proxyProtocol }: BalancerSettings): string {
  return `check port ${health.port} inter 1s rise 2 fall 2${proxyProtocol ? ' send-proxy-v2 check-send-proxy' : ''}`;
}

/** Has no retries, like the clouds' balancers, so that a test sees every connection that a member refuses. */
export function renderConfig({ settings, servers }: HaproxyConfig): string {
  const { ports, health } = settings;
  return [
    `${HEADER}${JSON.stringify(settings)}`,
    'global',
    `  stats socket ${ADMIN_SOCKET} level admin`,
    '  stats timeout 2m',
    '  maxconn 4000',
    'defaults',
    '  mode tcp',
    '  retries 0',
    '  timeout connect 5s',
    '  timeout check 3s',
    '  timeout client 5m',
    '  timeout server 5m',
    'frontend public',
    ...ports.map((port) => `  bind :${port}`),
    `  default_backend ${BACKEND}`,
    `backend ${BACKEND}`,
    '  balance roundrobin',
    ...(health.path === null ? [] : [`  option httpchk GET ${health.path}`]),
    ...[...servers].map(([id, address]) => `  server ${id} ${address} ${serverOptions(settings)}`),
    '',
  ].join('\n');
}

/** Reads what {@link renderConfig} wrote. Null for any other text. */
export function parseConfig(text: string): HaproxyConfig | null {
  const header = v.safeParse(v.pipe(v.string(), v.parseJson(), Settings), text.split('\n')[0]?.slice(HEADER.length));
  const servers = [...text.matchAll(/^ {2}server (\w+) ([\d.]+)/gm)].map(([, id = '', ip = '']) => [id, ip] as const);
  return header.success ? { settings: header.output, servers: new Map(servers) } : null;
}

/** haproxy assumes that a new server is up, so it has no weight until it is marked as down. */
export function addCommands(id: string, address: string, settings: BalancerSettings): string[] {
  const server = `${BACKEND}/${id}`;
  return [
    `add server ${server} ${address} weight 0 ${serverOptions(settings)}`,
    `enable health ${server}`,
    `enable server ${server}`,
    `set server ${server} health down`,
    `set server ${server} weight 1`,
  ];
}

/** Stops new connections to the servers. */
export const disableCommands = (ids: readonly string[]): string[] => ids.map((id) => `disable server ${BACKEND}/${id}`);

/** Whether the answer to `show stat` lists a connection to one of the servers. `wait srv-removable` returns despite one. */
export function hasSessions(csv: string, ids: readonly string[]): boolean {
  const [header = [], ...rows] = csv.split('\n').map((line) => line.split(','));
  return rows.some((row) => ids.includes(row[1] ?? '') && Number(row[header.indexOf('scur')]) > 0);
}

/** Removes disabled servers, and closes their remaining connections. */
export function removeCommands(ids: readonly string[]): string[] {
  return ids
    .map((id) => `${BACKEND}/${id}`)
    .flatMap((server) => [
      `shutdown sessions server ${server}`,
      `wait 1000 srv-removable ${server}`,
      `del server ${server}`,
    ]);
}

/** Reads the answer to `show stat`. A disabled server is on its way out, and not a member. */
export function parseHealth(csv: string): Map<string, MemberHealth> {
  const [header = [], ...rows] = csv.split('\n').map((line) => line.split(','));
  const [status, check] = [header.indexOf('status'), header.indexOf('check_status')];
  const healthOf = (row: readonly string[]): MemberHealth => {
    if (row[check]?.includes('INI') === true || row[status]?.startsWith('DOWN ') === true) return 'starting';
    return row[status]?.startsWith('UP') === true ? 'healthy' : 'unhealthy';
  };
  return new Map(
    rows
      .filter((row) => row[0] === BACKEND && row[1] !== 'BACKEND' && row[status] !== 'MAINT')
      .map((row) => [row[1] ?? '', healthOf(row)]),
  );
}
