/** Runs commands in the lab's network namespaces. Their names share a prefix so that leftovers can be found. */
import { spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const PREFIX = 'beltlab-';
const FOLDER = '/run/netns';
const PATH = `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin`;

/** The path of a namespace file. */
export type Namespace = string;

/** The namespace of the machine that the lab runs on. */
export const HOST: Namespace = '/proc/self/ns/net';

export const namespacePath = (name: string): Namespace => `${FOLDER}/${PREFIX}${name}`;
export const processNamespace = (pid: number): Namespace => `/proc/${pid}/ns/net`;

/** Changes to one namespace, applied in the order of the fields. */
export interface Step {
  readonly in: Namespace;
  /** ip(8) batch commands. */
  readonly ip?: readonly string[];
  /** Values below /proc/sys/net. */
  readonly settings?: Readonly<Record<string, number | string>>;
  /** Input for iptables-restore. Tables that it omits are unchanged. */
  readonly rules?: string;
  /** Ignores failures of the `ip` commands, whose targets may already be deleted. */
  readonly mayFail?: true;
}

function linesOf({ in: namespace, ip = [], settings = {}, rules, mayFail }: Step): string[] {
  const enter = namespace === HOST ? '' : `nsenter --net=${namespace} -- `;
  const ignoresErrors = mayFail === true;
  const values = Object.entries(settings).map(([key, value]) => `echo ${value} >/proc/sys/net/${key}`);
  return [
    ...(ip.length === 0
      ? []
      : [
          `${enter}ip ${ignoresErrors ? '-force ' : ''}-batch - <<'END'${ignoresErrors ? ' 2>/dev/null || true' : ''}`,
          ...ip,
          'END',
        ]),
    ...(values.length === 0 ? [] : [`${enter}sh -e <<'END'`, ...values, 'END']),
    ...(rules === undefined ? [] : [`${enter}iptables-restore <<'END'`, rules.trimEnd(), 'END']),
  ];
}

/** Runs the steps as one script. Rejects with the stderr of the failed step. */
export async function runSteps(steps: readonly Step[]): Promise<void> {
  if (steps.length > 0) await run(HOST, steps.flatMap(linesOf).join('\n'));
}

/** Runs a shell script in a namespace. Returns its stdout, or rejects with its stderr. */
export async function run(namespace: Namespace, script: string): Promise<string> {
  const shell = ['/bin/sh', '-e'];
  const [command = '', ...args] = namespace === HOST ? shell : ['nsenter', `--net=${namespace}`, '--', ...shell];
  const child = spawn(command, args, { stdio: 'pipe', env: { ...process.env, PATH } });
  let output = '';
  let stderr = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
  child.stdin.on('error', () => undefined).end(script);
  const code = await new Promise<number | null>((resolve, reject) =>
    child.once('error', reject).once('close', resolve),
  );
  if (code === 0) return output;
  throw new Error(`A lab script exited with ${code} in ${namespace}: ${stderr.trim()}\n${script.slice(0, 2000)}`);
}

/** Starts a lab server in a namespace and waits until it listens. Returns a function that stops it. */
export async function serve(namespace: Namespace, program: string, address: string, port: number): Promise<() => void> {
  const file = fileURLToPath(new URL(program, import.meta.url));
  const args = [`--net=${namespace}`, '--', process.execPath, file, address, String(port)];
  const child = spawn('nsenter', args, { stdio: 'inherit', env: { ...process.env, PATH } });
  const probe = `for n in $(seq 600); do (: </dev/tcp/${address}/${port}) 2>/dev/null && exit 0; sleep 0.1; done; exit 1`;
  await run(namespace, `bash -c '${probe}'`);
  return () => void child.kill();
}

/** Creates a namespace with IPv4 forwarding and without IPv6. */
export function createNamespace(name: string): Step[] {
  return [
    { in: HOST, ip: [`netns add ${PREFIX}${name}`] },
    {
      in: namespacePath(name),
      ip: ['link set lo up'],
      settings: {
        'ipv4/ip_forward': 1,
        'ipv4/conf/all/rp_filter': 0,
        'ipv4/conf/default/rp_filter': 0,
        'ipv4/conf/all/send_redirects': 0,
        'ipv4/conf/default/send_redirects': 0,
        'ipv6/conf/all/disable_ipv6': 1,
        'ipv6/conf/default/disable_ipv6': 1,
      },
    },
  ];
}

/** Removes namespaces and their links. Ignores missing namespaces. */
export function remove(...names: readonly string[]): Step {
  return { in: HOST, ip: names.map((name) => `netns del ${PREFIX}${name}`), mayFail: true };
}

/** The names of all namespaces that a lab has left here. */
export function leftoverNamespaces(): string[] {
  try {
    return readdirSync(FOLDER).flatMap((name) => (name.startsWith(PREFIX) ? [name.slice(PREFIX.length)] : []));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
