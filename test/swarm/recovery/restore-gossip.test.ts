import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';

/** Runs the script on a manager whose gossip port stays closed until Docker restarts, at systemd's start limit. */
function repair(cluster) {
  const machine = `
    timeout() { shift; "$@"; }
    sleep() { :; }
    grep() { [ -n "$restarted" ]; }
    systemctl() {
      if [ "$1" = reset-failed ]; then may_start=yes; return; fi
      [ -n "$may_start" ] && restarted=yes && echo "systemctl $*"
    }
    docker() {
      case $* in
        *ControlAvailable*) echo true ;;
        *AutoLockManagers*) echo '${cluster}' ;;
      esac
    }
  `;
  return spawnSync('sh', ['-c', machine + renderShell('engine/restore-gossip.sh')], { encoding: 'utf8' });
}

test('restarts a manager that has a leader and no autolock', () => {
  expect(repair('k3v9 false')).toMatchObject({ status: 0, stdout: 'systemctl restart docker\nbelt: restarted\n' });
});

test.each([
  ['has autolock', 'k3v9 true', 'docker swarm unlock'],
  ['has no leader, and so reports no autolock', ' false', 'no leader'],
  ['does not answer', '', 'no leader'],
])('does not restart a manager that %s', (_, cluster, reason) => {
  expect(repair(cluster)).toMatchObject({ status: 1, stdout: '', stderr: expect.stringContaining(reason) });
});
