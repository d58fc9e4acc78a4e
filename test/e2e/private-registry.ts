/** Debian's registry with a password, at the same address on this computer and on the nodes. */
import { spawn } from 'node:child_process';

const PORT = 5059;
export const REGISTRY = `127.0.0.1:${PORT}`;
/** The user `test` with the password `test`. */
const HTPASSWD = 'test:$2b$04$HoppMNjGEs0VXxzvuzNpxuC5RzbkJuryyvkdvDkIf0FiDlinRZQYi';
/** The `auths` of a Docker client that is logged in. */
export const AUTHS = { [REGISTRY]: { auth: btoa('test:test') } };

/** Returns the processes, which the caller must stop. */
export function startRegistry(cluster) {
  cluster.write('htpasswd', HTPASSWD);
  return ['127.0.0.1', cluster.gateway].map((host) => {
    cluster.write(`${host}.yml`, {
      version: '0.1',
      storage: { filesystem: { rootdirectory: 'registry' } },
      auth: { htpasswd: { realm: 'test', path: 'htpasswd' } },
      http: { addr: `${host}:${PORT}` },
    });
    return spawn('docker-registry', ['serve', `${host}.yml`], { cwd: cluster.folder, stdio: 'ignore' });
  });
}

/** Engines use plain HTTP only for a loopback address, so each machine requires a relay. */
export function relayRegistry(cluster, machine) {
  const relay = `systemd-run --unit registry --socket-property=ListenStream=${REGISTRY} /lib/systemd/systemd-socket-proxyd ${cluster.gateway}:${PORT}`;
  return cluster.inside(machine, `systemctl -q is-active registry.socket || ${relay}`);
}
