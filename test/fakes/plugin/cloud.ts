/**
 * A cloud behind a real plugin process. The plugin is a shell script that relays its request to this server, so tests
 * can inspect the machines and inject faults. New machines are listed late, boot slowly, and have no unique names.
 */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { PluginDisks } from './disks.ts';

export interface FakeMachine {
  id: string;
  name: string;
  status: string;
  region: string;
  size: string;
  publicIpv4: string;
  sshPort: number;
  tags: Record<string, string>;
}

// biome-ignore lint/suspicious/noExplicitAny: requests are whatever belt sent.
export type Request = Record<string, any>;
type Line = object | string;
/** Replaces a call. `act` performs it and returns its lines. A line `$ COMMAND` is run by the plugin's shell. */
export type Fault = (act: () => Line[], request: Request) => Line[] | Promise<Line[]>;

const DONE = { done: true };
const LAG_MS = 500;
const BOOT_MS = 1_000;
export const refusal = (code: string, more = {}) => ({ error: { code, message: `the cloud says ${code}`, ...more } });

export class PluginCloud {
  readonly folder = mkdtempSync(path.join(tmpdir(), 'belt-plugin-'));
  readonly file = path.join(this.folder, 'belt-driver-acme');
  readonly machines = new Map<string, FakeMachine>();
  readonly disks = new PluginDisks(this.machines, () => this.#now());
  readonly requests: Request[] = [];
  /** The guests are hung, so `stop` fails. */
  ignoresShutdown = false;
  description: object = {
    protocol: 1,
    methods: ['sizes', 'power', 'resize', 'tag'],
    regions: ['north', 'south'],
    credentials: ['ACME_LOGIN'],
    batch: 10,
    listLagSeconds: 1,
  };
  /** The error once `machines` exist. */
  limit = { code: 'quota', machines: Number.POSITIVE_INFINITY };
  isAuthorized = true;
  /** Whether machines ever leave the status `new`. */
  boots = true;
  readonly #now: () => number;
  readonly #createdAt = new Map<string, number>();
  readonly #faults: { methods: string[]; times: number; fault: Fault }[] = [];
  readonly #server = createServer((socket) => {
    socket.on('error', () => undefined);
    createInterface(socket)
      .on('error', () => undefined)
      .once('line', (line) => {
        void this.#answer(JSON.parse(line)).then((lines) =>
          socket.end(lines.map((one) => `${typeof one === 'string' ? one : JSON.stringify(one)}\n`).join('')),
        );
      });
  });

  private constructor(now: () => number) {
    this.#now = now;
  }

  static async start(now = () => performance.now()): Promise<PluginCloud> {
    const cloud = new PluginCloud(now);
    await new Promise<void>((resolve) => cloud.#server.listen(0, '127.0.0.1', resolve));
    const { port } = cloud.#server.address() as AddressInfo;
    const script = `#!/bin/bash
exec 3<>/dev/tcp/127.0.0.1/${port}
read -r request && printf '%s\\n' "$request" >&3
while IFS= read -r line <&3; do
  case $line in '$ '*) eval "\${line#? }" ;; *) printf '%s\\n' "$line" ;; esac
done
`;
    writeFileSync(cloud.file, script);
    chmodSync(cloud.file, 0o755);
    return cloud;
  }

  get plugin() {
    return { name: 'acme', file: this.file, env: { PATH: process.env['PATH'], ACME_LOGIN: 'hunter22' } };
  }

  inject(methods: string | string[], times: number, fault: Fault): void {
    this.#faults.push({ methods: [methods].flat(), times, fault });
  }

  close(): void {
    this.#server.close();
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #answer(request: Request): Promise<Line[]> {
    this.requests.push(request);
    const found = this.#faults.find(({ methods, times }) => times > 0 && methods.includes(request['method']));
    if (found === undefined) return this.#act(request);
    found.times -= 1;
    return found.fault(() => this.#act(request), request);
  }

  #act(request: Request): Line[] {
    const { method, id, action, size } = request;
    if (method === 'describe') return [{ driver: this.description }, DONE];
    if (!this.isAuthorized) return [refusal('auth')];
    if (method.includes('.')) return this.disks.act(request);
    if (method === 'sizes')
      return [
        { size: { name: 'a1', memoryMb: 1024, vcpus: 1, pricePerHour: 0.0125 } },
        { size: { name: 'a2', memoryMb: 2048, vcpus: 2, pricePerHour: 0.025 } },
        DONE,
      ];
    if (method === 'create') return this.#create(request);
    if (method === 'list') return [...this.#listed().map((machine) => ({ machine })), DONE];
    const machine = this.machines.get(id);
    if (method === 'destroy') this.machines.delete(id);
    else if (machine === undefined) return [refusal('failed')];
    else if (method === 'tag') machine.tags = { ...machine.tags, ...request.tags };
    else if (method === 'resize') machine.size = size;
    else if (action === 'stop' && this.ignoresShutdown) return [refusal('failed')];
    else machine.status = action === 'stop' || action === 'kill' ? 'off' : 'active';
    return [DONE];
  }

  /** Ignores the filter, as a plugin may. */
  #listed(): FakeMachine[] {
    const age = ({ id }: FakeMachine) => this.#now() - (this.#createdAt.get(id) ?? 0);
    for (const machine of this.machines.values())
      if (machine.status === 'new' && this.boots && age(machine) > BOOT_MS) machine.status = 'active';
    return [...this.machines.values()].filter((machine) => age(machine) > LAG_MS);
  }

  #create({ machines, size, tags }: Request): Line[] {
    const lines: Line[] = [];
    for (const { name, region } of machines) {
      if (this.machines.size >= this.limit.machines) return [...lines, refusal(this.limit.code)];
      const number = this.#createdAt.size + 1;
      // The server holds this port on another loopback address, so a connection to the machine is refused.
      const place = { publicIpv4: `127.77.0.${number}`, sshPort: (this.#server.address() as AddressInfo).port };
      const machine = { id: `vm-${number}`, name, status: 'new', region, size, tags, ...place };
      this.machines.set(machine.id, machine);
      this.#createdAt.set(machine.id, this.#now());
      lines.push({ machine });
    }
    return [...lines, DONE];
  }
}
