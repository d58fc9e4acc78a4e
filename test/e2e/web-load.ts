/** A web service and a client that requests it continuously, to measure how a change affects users. */
import type { Session } from './session.ts';
import { sh } from './stage.ts';

/** A shell command that writes the busybox image for server and client as a tar archive. */
export const WEB_TAR = `d=$(mktemp -d) && mkdir -p $d/bin $d/www && cp /bin/busybox $d/bin/ && echo hello >$d/www/index.html &&
  for a in sh httpd sleep cat; do ln -s busybox $d/bin/$a; done && tar -C $d -c .`;

/**
 * After SIGTERM, serves until no client has sent a request for 5 s. Docker removes a stopping task from DNS by gossip,
 * which sometimes misses a node. That node keeps the address until a full synchronization, which runs every 30 s.
 */
const SERVE = `httpd -f -v -p 8080 -h /www 2>>/requests & pid=$!
  drain() { : >/requests; sleep 5; ! busybox grep -qvF 127.0.0.1 /requests || drain; }
  trap 'drain; kill $pid; exit 0' TERM; wait $pid`;

/** Without a health check, Docker adds a task to DNS before it listens. */
const HEALTH = `--health-cmd 'busybox wget -q -O /dev/null http://127.0.0.1:8080/' --health-interval 2s`;

/** The last arguments of `docker service create` for the web service. */
export const WEB_SERVER = `${HEALTH} --stop-grace-period 70s web:1 sh -c "${SERVE.replaceAll('$', '\\$')}"`;

/** Resolves the name for every request and never retries. */
const REQUEST_LOOP = `while true; do
  ip=$(busybox nslookup SERVICE 127.0.0.11 | busybox awk '/^Name/{f=1} f&&/^Address/{print $2; exit}')
  r=$(printf 'GET / HTTP/1.0\\r\\n\\r\\n' | busybox nc -w 3 "$ip" 8080 2>&1 | busybox tail -1)
  [ "$r" = hello ] && echo ok || echo "FAIL $ip $r"; busybox sleep 0.1; done`;

/** The nodes on which tasks of the service run, by name. */
export async function taskNodes(session: Session, service: string): Promise<string[]> {
  const rows = await session.docker(
    'mg0',
    `service ps ${service} -f desired-state=running --format '{{.Node}} {{.CurrentState}}'`,
  );
  return rows
    .split('\n')
    .flatMap((row) => (/ Running /.test(row) ? [row.split(' ')[0] ?? ''] : []))
    .sort();
}

/** Substitutes for a registry: imports `web:1` on every new machine of the cluster until `isDone` returns true. */
export async function serveImages(session: Session, isDone: () => boolean): Promise<void> {
  const served = new Set<string>();
  const name = `name=belt-${session.tag.clusterId.slice(0, 8)}-`;
  await session.shell(`${WEB_TAR} >web.tar`);
  while (!isDone()) {
    const { stdout } = await sh('docker', ['ps', '--no-trunc', '--format', '{{.ID}}', '-f', name]);
    for (const id of stdout.split('\n').filter((one) => one !== '' && !served.has(one))) {
      const result = await session.shell(`docker exec -i ${id} docker import - web:1 <web.tar`);
      if (result.code === 0) served.add(id);
    }
    await new Promise((resolve) => setTimeout(resolve, 3_000));
  }
}

/** Sends requests to a service from a container in the network `n`. */
export class Client {
  readonly #session: Session;
  readonly #node: string;
  readonly #service: string;
  #received = 0;

  constructor(session: Session, { node = 'mg0', service = 'web' } = {}) {
    this.#session = session;
    this.#node = node;
    this.#service = service;
  }

  async start(): Promise<void> {
    const script = REQUEST_LOOP.replace('SERVICE', this.#service).replaceAll("'", "'\\''");
    await this.#session.docker(
      this.#node,
      `run -d --name ask-${this.#service} --network web-net web:1 sh -c '${script}'`,
    );
  }

  /** Returns one line per request since the last call: `ok` or the error. */
  async readResults(): Promise<string[]> {
    return (await this.#lines()).map(({ result }) => result);
  }

  /** Returns a summary and the failed requests since the last call. */
  async readStats(): Promise<{ readonly summary: string; readonly failed: readonly string[] }> {
    const lines = await this.#lines();
    const responseTimes = lines.filter(({ result }) => result === 'ok').map(({ at }) => at);
    const gaps = responseTimes.slice(1).map((at, index) => at - (responseTimes[index] ?? at));
    const failed = lines.filter(({ result }) => result !== 'ok');
    return {
      summary: `${this.#service}: ${lines.length} requests, ${failed.length} failed, ${Math.max(0, ...gaps)} ms at most between responses`,
      failed: failed.map(({ at, result }) => `${new Date(at).toISOString()} ${result}`),
    };
  }

  async #lines(): Promise<{ at: number; result: string }[]> {
    const text = await this.#session.docker(this.#node, `logs --timestamps ask-${this.#service}`);
    const lines = text.trim().split('\n').slice(this.#received);
    this.#received += lines.length;
    return lines.map((line) => {
      const [time = '', ...parts] = line.split(' ');
      return { at: Date.parse(time), result: parts.join(' ') };
    });
  }
}
