/** A temporary project with a cluster file, and the timed commands that run in it. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const BELT = process.env['BELT'] ?? fileURLToPath(new URL('../../dist/belt.cjs', import.meta.url));
const CLUSTER = 'bench-cluster';
/** The first line that matches ends the phase. The last phase ends with the command. */
const PHASES = { 'start and bootstrap': /^init /, 'first manager': /^join .*bootstrap and/ };

export interface Timing {
  readonly seconds: number;
  readonly phases?: Readonly<Record<string, number>>;
}

export interface Host {
  readonly id: string;
  readonly name: string;
  readonly publicIpv4: string | null;
  readonly privateIpv4: string | null;
}

export interface Layout {
  readonly workers: number;
  readonly regions: readonly string[];
  /** The top-level keys of the cluster file. */
  readonly keys: Readonly<Record<string, unknown>>;
  /** Build a prepared image first, and create the machines from it. */
  readonly prepare?: boolean;
  readonly env?: Readonly<Record<string, string>>;
}

export class Project implements AsyncDisposable {
  readonly folder = mkdtempSync(path.join(tmpdir(), 'belt-bench-cluster-'));
  readonly key = path.join(this.folder, '.belt', CLUSTER, 'ssh_key');
  readonly #layout: Layout;

  constructor(layout: Layout) {
    const { workers, regions, keys, prepare } = layout;
    const groups = {
      managers: { role: 'manager', topology: `3/${regions.length}`, regions, size: '2gb', names: 'mg[0:9]' },
      workers: { count: workers, regions, size: '2gb', names: 'node[1:99]' },
    };
    this.#layout = layout;
    writeFileSync(
      path.join(this.folder, 'belt.cluster.yml'),
      JSON.stringify({ cluster: CLUSTER, ...keys, prepare, groups }),
    );
  }

  async run(program: string, args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<string> {
    const options = { cwd: this.folder, env: { ...this.#env, ...env }, timeout: 900_000, maxBuffer: 1e8 };
    const running = promisify(execFile)(program, args, options);
    running.child.stdin?.end();
    return (await running).stdout;
  }

  belt(...args: string[]): Promise<string> {
    return this.run(process.execPath, [BELT, ...args]);
  }

  async createCluster(): Promise<void> {
    if (existsSync(this.key)) return;
    await this.belt('cluster', 'new', CLUSTER);
    await this.belt('cluster', 'update', ...Object.entries(this.#layout.keys).map(([key, value]) => `${key}=${value}`));
  }

  /** Builds the prepared image, and prints how long that took. */
  async prepareImage(): Promise<void> {
    await this.createCluster();
    const { seconds } = await this.time('snapshot', 'prepare', '2gb', '--region', this.#layout.regions.join(), '--yes');
    console.log(`The prepared image took ${seconds.toFixed(2)} s`);
    await this.run('sync', []);
  }

  /** Creates the machines of the cluster file bare, and waits until the cloud lists them as up. */
  async createMachines(): Promise<Host[]> {
    const { workers, regions, prepare } = this.#layout;
    await this.createCluster();
    const image = prepare ? ['--image', JSON.parse(await this.belt('snapshot', 'ls', '--json'))[0].name] : [];
    const args = ['create', '2gb', 'mg[0:2]', `node[1:${workers}]`, '--region', regions.join(), '--yes', ...image];
    await this.run(process.execPath, [BELT, ...args], { BELT_INSTALL_AT_BOOT: 'false' });
    return JSON.parse(await this.belt('ls', '--json')) as Host[];
  }

  /** Times a belt command. `BENCH_LOG=1` prints its output with the time of each line. */
  async time(...args: string[]): Promise<Timing> {
    const start = performance.now();
    const elapsed = (): number => (performance.now() - start) / 1000;
    const child = spawn(process.execPath, [BELT, ...args], {
      cwd: this.folder,
      env: this.#env,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    const lines: { readonly at: number; readonly text: string }[] = [];
    createInterface({ input: child.stderr }).on('line', (text) => lines.push({ at: elapsed(), text }));
    const [code] = await once(child, 'close');
    const seconds = elapsed();
    const log = lines.map(({ at, text }) => `${at.toFixed(2).padStart(6)} ${text}`).join('\n');
    if (code !== 0) throw new Error(`belt ${args.join(' ')} exited with ${code}:\n${log}`);
    if (process.env['BENCH_LOG']) console.log(log);
    if (args[0] !== 'apply') return { seconds };
    const phases: Record<string, number> = {};
    let last = 0;
    for (const [name, pattern] of Object.entries(PHASES)) {
      const end = lines.find(({ at, text }) => at >= last && pattern.test(text))?.at ?? last;
      phases[name] = end - last;
      last = end;
    }
    return { seconds, phases: { ...phases, 'joins and promotions': seconds - last } };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.belt('cluster', 'rm', '--yes', '--force', '--snapshots', 'remove', CLUSTER).catch(console.error);
    rmSync(this.folder, { recursive: true, force: true });
  }

  get #env(): NodeJS.ProcessEnv {
    return { ...process.env, LC_ALL: 'C.UTF-8', ...this.#layout.env };
  }
}
