/** Compares `belt swarm adopt` with `belt bootstrap` on the same hosts. See README.md. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '10' }, runs: { type: 'string', default: '3' } },
});
const program = path.resolve(import.meta.dirname, '../../dist/belt.cjs');
const root = mkdtempSync(path.join(tmpdir(), 'belt-bench-'));
const all = `n[1:${values.nodes}]`;
const env = {
  ...process.env,
  HOME: root,
  XDG_CACHE_HOME: process.env['XDG_CACHE_HOME'] ?? `${process.env['HOME']}/.cache`,
};

const beltIn =
  (folder: string) =>
  (line: string, ...more: string[]): string =>
    execFileSync(process.execPath, [program, ...line.split(' '), ...more], {
      cwd: path.join(root, folder),
      env,
      encoding: 'utf8',
      stdio: 'pipe',
    }).trim();
const [provider, user] = [beltIn('provider'), beltIn('user')];
const on = (range: string, script: string): string => provider(`exec ${range} -- sh -c`, script);

/** Returns the command's duration, and leaves the hosts without belt again. */
function measure(line: string): number {
  const started = performance.now();
  user(line);
  const seconds = (performance.now() - started) / 1000;
  user('cluster detach --yes');
  return seconds;
}

for (const folder of ['provider', 'user', '.ssh']) mkdirSync(path.join(root, folder), { mode: 0o700 });
provider('cluster new --driver docker provider');
try {
  provider(`create --image debian-13-docker 1gb ${all}`);
  copyFileSync(path.join(root, 'provider/.belt/provider/ssh_key'), path.join(root, '.ssh/id_ed25519'));
  const addresses = provider(`ip ${all}`).match(/\d+\.\d+\.\d+\.\d+/g) ?? [];
  on(all, 'systemctl start docker');
  const token = on('n1', `docker swarm init --advertise-addr ${addresses[0]} >&2 && docker swarm join-token -q worker`);
  on(`n[2:${values.nodes}]`, `docker swarm join --token ${/SWMTKN\S+/.exec(token)?.[0]} ${addresses[0]}`);
  for (let run = 0; run < Number(values.runs); run += 1) {
    user(`cluster update driver=generic generic.hosts=${addresses}`);
    on(
      all,
      `echo "${readFileSync(path.join(root, 'user/.belt/default/ssh_key.pub'), 'utf8').trim()}" >>.ssh/authorized_keys`,
    );
    user(`create any ${all}`);
    const [bootstrap, adopt] = [measure(`bootstrap ${all}`), measure(`swarm adopt root@${addresses[0]} --yes`)];
    console.log(
      `bootstrap ${bootstrap.toFixed(1)} s, adopt ${adopt.toFixed(1)} s, ratio ${(adopt / bootstrap).toFixed(2)}`,
    );
  }
} finally {
  provider('cluster rm provider --yes --force');
  rmSync(root, { recursive: true });
}
