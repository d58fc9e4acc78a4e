/** Checks shared by all scenarios: node readiness, page fetches and network paths. */
import { until, untilStable } from '../until.ts';
import type { LabSession } from './session.ts';

/** The text on every task's page. The first half comes from a secret, the rest from a config. */
export const SECRET = 'hush';

/** Fetches each task's page and a file that needs many full-size packets, from a container on the overlay. */
const FETCH = `sudo docker run --rm --network inside web sh -c 'for one in $(nslookup tasks.web | sed -n "s/^Address: *\\([0-9.]*\\)$/\\1/p"); do wget -T 9 -qO- http://$one/; wget -T 9 -qO- http://$one/big | wc -c; done'`;

export async function waitUntilReady(session: LabSession, node: string): Promise<void> {
  await until(`${node} is ready again`, 60_000, async () => {
    const { stdout } = await session.beltQuietly('swarm nodes --json');
    return (JSON.parse(stdout) as { name: string; status: string }[]).some(
      ({ name, status }) => name === node && status === 'ready',
    );
  });
}

/** Waits until Docker lists every node as healthy under one leader, for longer than an election timeout. */
export async function waitUntilStable(session: LabSession): Promise<void> {
  await untilStable("Docker's nodes are healthy", 240_000, async () => {
    const format = '{{.Hostname}} {{.Status}} {{.ManagerStatus}}';
    const { stdout } = await session.beltQuietly(`docker node ls --format '${format}'`);
    return stdout.includes('Leader') && !/Down|Unknown|Unreachable/.test(stdout) && stdout;
  });
}

export async function waitForOverlayTraffic(
  session: LabSession,
  nodes: readonly string[],
  timeoutMs: number,
): Promise<void> {
  await until('every node fetches the page of every task', timeoutMs, async () => {
    const output = await session.beltQuietly(`exec --json ${nodes.join(' ')} -- ${quoted(FETCH)}`);
    const results = JSON.parse(output.stdout) as { name: string; stdout: string; stderr: string }[];
    // Expect one page per node, the size of the large file, and an empty string after the last newline.
    const failed = results.filter(({ stdout }) => {
      const lines = new Set(stdout.split('\n'));
      const secretLines = [...lines].filter((line) => line.startsWith(`${SECRET} `));
      return secretLines.length !== nodes.length || lines.size !== nodes.length + 2 || !lines.has('300000');
    });
    if (results.length === nodes.length && failed.length === 0) return true;
    throw new Error(failed.map(({ name, stdout, stderr }) => `${name}: ${JSON.stringify(stdout + stderr)}`).join('; '));
  });
  session.comment(`every node fetches 300 kB from the task on every other over the overlay network`);
}

/** Maps each node's name to its engine's address. */
export async function nodeAddresses(session: LabSession): Promise<Map<string, string>> {
  const { stdout } = await session.beltQuietly('swarm nodes --json');
  const rows = JSON.parse(stdout) as { name: string; nodeAddress: string }[];
  return new Map(rows.map(({ name, nodeAddress }) => [name, nodeAddress]));
}

interface CheckedPath {
  readonly to: string;
  readonly port: number;
  readonly protocol: string;
  readonly closedBy: string | null;
}

/** Returns the closed paths that `belt network --check` reports, such as `node1 4789/udp cloud rule`. */
export async function closedPaths(session: LabSession): Promise<string[]> {
  await session.tryBelt('network --check');
  const output = await session.beltQuietly('network --check --json');
  const { paths } = JSON.parse(output.stdout) as { paths: CheckedPath[] };
  if (paths.length === 0) throw new Error('No path was probed');
  const closed = paths.filter(({ closedBy }) => closedBy !== null);
  return [...new Set(closed.map(({ to, port, protocol, closedBy }) => `${to} ${port}/${protocol} ${closedBy}`))].sort();
}

export async function checkPaths(session: LabSession): Promise<void> {
  const closed = await closedPaths(session);
  if (closed.length > 0) throw new Error(`belt network --check reports closed paths: ${closed.join(', ')}`);
}

/** Quotes text as one shell word. */
export const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
